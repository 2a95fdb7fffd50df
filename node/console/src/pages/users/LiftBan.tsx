import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';

/** Lets a user sign up again who was deleted or erased while disabled, and is therefore not in the list. */
export function LiftBan({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation('users', { keyPrefix: 'ban' });
  const { env } = usePlace();
  const [id, setId] = useState('');
  const lift = useChange(() => call('Auth/SetUserDisabled', { env, username: id.trim(), disabled: false }), {
    refreshes: ['Auth/ListUsers', 'Audit/ReadAudit'],
    onDone: () => {
      notify(t('lifted'));
      onClose();
    },
    quiet: true,
  });
  return (
    <FormDialog
      title={t('lift')}
      action={t('lift')}
      whyNot={id.trim() ? undefined : t('idFirst')}
      onSubmit={() => lift.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('text')}</p>
      <TextField label={t('id')} hint={t('idHint')} code autoFocus isRequired value={id} onChange={setId} />
    </FormDialog>
  );
}
