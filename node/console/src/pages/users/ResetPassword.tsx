import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { EndUser } from '@/api/types';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { FormDialog } from '@/ui/FormDialog';
import { NewPassword } from '@/ui/NewPassword';
import { Text } from '@/ui/Text';
import { isPassword, PASSWORD_CHARS } from './rules';

/** Gives a user another password, which ends all sessions. */
export function ResetPassword({ user, onClose }: { user: EndUser; onClose: () => void }) {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const [password, setPassword] = useState('');
  const rule = t('passwordRule', PASSWORD_CHARS);
  const reset = useChange(() => call('Auth/ResetPassword', { env, uid: user.uid, password }), {
    refreshes: ['Auth/ListUsers', 'Auth/ListSessions', 'Audit/ReadAudit'],
    onDone: () => notify(t('passwordSet')),
    quiet: true,
  });
  return (
    <FormDialog
      title={t('resetPassword')}
      action={t('setPassword')}
      whyNot={isPassword(password) ? undefined : rule}
      onSubmit={() => reset.mutateAsync()}
      onClose={onClose}
    >
      <p>
        <strong>
          <Text>{user.username || user.name || user.uid}</Text>
        </strong>{' '}
        {t('resetText')}
      </p>
      <NewPassword autoFocus label={t('newPassword')} value={password} onChange={setPassword} rule={rule} fits={isPassword} />
    </FormDialog>
  );
}
