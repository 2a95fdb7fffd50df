import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { queryClient } from '@/api/hooks';
import type { AlertReceiver } from '@/api/types';
import { notify } from '@/app/notify';
import { FormDialog } from '@/ui/FormDialog';
import { Select, TextField } from '@/ui/fields';
import { Note } from '@/ui/notes';

export const FORMATS = ['wecom', 'dingtalk', 'feishu', 'json'] as const;
export const LANGUAGES = [
  { id: 'zh', label: '中文' },
  { id: 'en', label: 'English' },
];

export interface ReceiverFormProps {
  /** Undefined to add one. */
  receiver: AlertReceiver | undefined;
  existing: readonly AlertReceiver[];
  onClose: () => void;
}

/** Adds a receiver, or changes it. */
export function ReceiverForm({ receiver, existing, onClose }: ReceiverFormProps) {
  const { t, i18n } = useTranslation(['alerts', 'common']);
  const [name, setName] = useState(receiver?.name ?? '');
  const [format, setFormat] = useState(receiver?.format ?? 'wecom');
  const [language, setLanguage] = useState(receiver?.language ?? i18n.language);
  const [url, setUrl] = useState('');
  const [secret, setSecret] = useState('');
  const canSign = format === 'dingtalk' || format === 'feishu';

  const nameProblem = (): string | undefined => {
    if (!/^[\w-]{1,64}$/.test(name)) return t('form.badName');
    return !receiver && existing.some((other) => other.name === name) ? t('form.takenName') : undefined;
  };
  const problems = { name: nameProblem(), url: /^https?:\/\/./i.test(url.trim()) ? undefined : t('form.badUrl') };

  const send = useConditionalCall('Alerts/ListAlertReceivers', {}, !receiver);
  // Not `useChange`, whose cache would keep the secrets after the form has closed.
  const save = async () => {
    const request = { name, format, language, url: url.trim(), secret: canSign ? secret.trim() : '' };
    await send('Alerts/SetAlertReceiver', request, { repeatable: true });
    void queryClient.invalidateQueries({ queryKey: ['Alerts/ListAlertReceivers'] });
    notify(t('receivers.saved', { name }));
  };

  return (
    <FormDialog
      width="medium"
      title={t(receiver ? 'receivers.change' : 'receivers.add')}
      action={t('common:save')}
      whyNot={problems.name ?? problems.url}
      onSubmit={save}
      onClose={onClose}
    >
      {receiver && <Note>{t('form.replaces')}</Note>}
      <TextField
        label={t('common:name')}
        error={name ? problems.name : undefined}
        code
        autoFocus={!receiver}
        isDisabled={Boolean(receiver)}
        value={name}
        onChange={setName}
      />
      <Select<string>
        label={t('form.format')}
        value={format}
        onChange={setFormat}
        options={FORMATS.map((id) => ({ id, label: t(`formats.${id}`) }))}
      />
      <TextField label={t('form.url')} hint={t('form.urlHint')} code autoComplete="off" value={url} onChange={setUrl} />
      {canSign && (
        <TextField
          label={t('form.secret')}
          hint={t('form.secretHint')}
          type="password"
          autoComplete="new-password"
          value={secret}
          onChange={setSecret}
        />
      )}
      <Select label={t('form.language')} value={language} onChange={setLanguage} options={LANGUAGES} />
    </FormDialog>
  );
}
