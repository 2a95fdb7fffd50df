import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { FormDialog } from '@/ui/FormDialog';
import { Checkbox, TextField } from '@/ui/fields';
import { Text } from '@/ui/Text';
import { AUTH_PREFIX, bare, isHttpPath, isRelative, needsAuth, prefixOf } from './httpPath';
import { addressOf } from './tables';

export interface PathFormProps {
  env: string;
  /** Undefined = a new one. */
  path: string | undefined;
  taken: readonly string[];
  onSave: (path: string) => Promise<void>;
  onClose: () => void;
}

/** Asks for a path that calls the function. */
export function PathForm({ env, path, taken, onSave, onClose }: PathFormProps) {
  const { t } = useTranslation(['functions', 'common']);
  const [typed, setTyped] = useState(bare(path ?? '/'));
  const [isClosed, setClosed] = useState(needsAuth(path ?? ''));
  // As the cluster keeps it.
  const next = `/${typed.trim().replace(/^\/+|\/+$/g, '')}`;
  const isTaken = taken.some((other) => other !== path && prefixOf(other) === prefixOf(next));
  const problem = isTaken ? t('triggers.taken') : isHttpPath(next) ? undefined : t('triggers.pathRule');
  return (
    <FormDialog
      title={path === undefined ? t('triggers.newPath') : t('triggers.editPath')}
      action={t('common:save')}
      whyNot={problem}
      onClose={onClose}
      onSubmit={() => onSave(isClosed ? AUTH_PREFIX + next : next)}
    >
      <TextField
        label={t('triggers.path')}
        hint={
          <Text>{t(isRelative(next) ? 'triggers.relativeHint' : 'triggers.pathHint', { address: addressOf(env, next) })}</Text>
        }
        error={problem}
        code
        autoFocus
        value={typed}
        onChange={setTyped}
      />
      <Checkbox isSelected={isClosed} onChange={setClosed}>
        {t('triggers.auth')}
      </Checkbox>
      {isClosed && <Text>{t('triggers.authHint')}</Text>}
    </FormDialog>
  );
}
