import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { Text } from '@/ui/Text';
import { addressOf } from './tables';

export interface PathFormProps {
  env: string;
  /** Undefined = a new one. */
  path: string | undefined;
  taken: readonly string[];
  onSave: (path: string) => Promise<void>;
  onClose: () => void;
}

/** Letters, digits, `-`, `_`, `.` and `~`, with `/` between parts: as `node/faas/src/config.rs` has it. */
const isPath = (path: string) => /^(?:\/(?!\.{1,2}(?:\/|$))[\w.~-]+)+$|^\/$/.test(path) && path.length <= 256;

/** Asks for a path that calls the function. */
export function PathForm({ env, path, taken, onSave, onClose }: PathFormProps) {
  const { t } = useTranslation(['functions', 'common']);
  const [typed, setTyped] = useState(path ?? '/');
  // As the cluster keeps it.
  const next = `/${typed.trim().replace(/^\/+|\/+$/g, '')}`;
  const isTaken = next !== path && taken.includes(next);
  const problem = isTaken ? t('triggers.taken') : isPath(next) ? undefined : t('triggers.pathRule');
  return (
    <FormDialog
      title={path === undefined ? t('triggers.newPath') : t('triggers.editPath')}
      action={t('common:save')}
      whyNot={problem}
      onClose={onClose}
      onSubmit={() => onSave(next)}
    >
      <TextField
        label={t('triggers.path')}
        hint={<Text>{t('triggers.pathHint', { address: addressOf(env, next) })}</Text>}
        error={problem}
        code
        autoFocus
        value={typed}
        onChange={setTyped}
      />
    </FormDialog>
  );
}
