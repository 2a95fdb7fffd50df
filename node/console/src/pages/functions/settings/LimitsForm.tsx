import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { FormDialog } from '@/ui/FormDialog';
import { Checkbox, TextField } from '@/ui/fields';
import type { Limits } from '../config/parts';

/** What the cluster allows: `node/common/base/src/functions/limits.rs`. */
const TIMEOUT_S = { from: 1, to: 900 };
const MEMORY_MIB = { from: 64, to: 3072 };
const CONCURRENCY = { from: 1, to: 100 };
/** Of an HTTP function: `server.rs` in the same folder. */
const SERVER_CONCURRENCY = { from: 1, to: 500 };

export interface LimitsFormProps {
  limits: Limits;
  onSave: (limits: Limits) => Promise<void>;
  onClose: () => void;
}

/** Asks what a call may use, and where it begins. */
export function LimitsForm({ limits, onSave, onClose }: LimitsFormProps) {
  const { t } = useTranslation(['functions', 'common']);
  const [handler, setHandler] = useState(limits.handler);
  const [timeout, setTimeout] = useState(String(limits.timeoutS));
  const [memory, setMemory] = useState(String(limits.memoryMib));
  const [concurrency, setConcurrency] = useState(String(limits.concurrency));
  const [hosts, setHosts] = useState(limits.allowedHosts.join('\n'));
  const [repeatable, setRepeatable] = useState(limits.repeatable);
  const wrong = (text: string, { from, to }: { from: number; to: number }) =>
    /^\d+$/.test(text) && Number(text) >= from && Number(text) <= to ? undefined : t('settings.range', { from, to });
  const problems = {
    timeout: wrong(timeout, TIMEOUT_S),
    memory: wrong(memory, MEMORY_MIB),
    concurrency: wrong(concurrency, handler.trim() === 'scf_bootstrap' ? SERVER_CONCURRENCY : CONCURRENCY),
  };
  const next: Limits = {
    handler: handler.trim(),
    timeoutS: Number(timeout),
    memoryMib: Number(memory),
    concurrency: Number(concurrency),
    allowedHosts: hosts.split(/[\s,]+/).filter(Boolean),
    repeatable,
  };
  return (
    <FormDialog
      width="medium"
      title={t('settings.limits')}
      action={t('common:save')}
      whyNot={problems.timeout ?? problems.memory ?? problems.concurrency}
      onClose={onClose}
      onSubmit={() => onSave(next)}
    >
      <TextField
        label={t('settings.timeoutS')}
        type="number"
        autoFocus
        error={problems.timeout}
        value={timeout}
        onChange={setTimeout}
      />
      <TextField label={t('settings.memoryMib')} type="number" error={problems.memory} value={memory} onChange={setMemory} />
      <TextField
        label={t('settings.concurrency')}
        hint={t('settings.concurrencyHint')}
        type="number"
        error={problems.concurrency}
        value={concurrency}
        onChange={setConcurrency}
      />
      <TextField label={t('settings.handler')} hint={t('settings.handlerHint')} code value={handler} onChange={setHandler} />
      <TextField label={t('settings.hosts')} hint={t('settings.hostsHint')} code rows={3} value={hosts} onChange={setHosts} />
      <Checkbox isSelected={repeatable} onChange={setRepeatable}>
        {t('settings.repeatableChoice')}
      </Checkbox>
    </FormDialog>
  );
}
