// The questions before an operator is changed.
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import { accessToken, session, signOut } from '@/api/session';
import type { Operator } from '@/api/types';
import { notify } from '@/app/notify';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { FormDialog } from '@/ui/FormDialog';
import { NewPassword } from '@/ui/NewPassword';
import { Note } from '@/ui/notes';
import { RolesEditor } from './Roles';
import { isOperatorPassword, isOwner, PASSWORD_CHARS_MIN, tidy } from './rules';

interface ChangeRolesProps {
  operator: Operator;
  /** It is whoever asks. */
  isOwn: boolean;
  onClose: () => void;
}

export function ChangeRoles({ operator, isOwn, onClose }: ChangeRolesProps) {
  const { t } = useTranslation(['access', 'common']);
  const [roles, setRoles] = useState(operator.roles);
  const send = useConditionalCall('Operators/ListOperators', {});
  const change = useChange(() => send('Operators/SetOperatorRoles', { name: operator.name, roles: tidy(roles) }), {
    refreshes: ['Operators/ListOperators', 'Audit/ReadAudit'],
    onDone: () => {
      notify(t('operators.rolesChanged', { name: operator.name }));
      // The next token comes with the new roles, by which the page knows what is allowed.
      if (isOwn) void accessToken(session()?.accessToken);
    },
    quiet: true,
  });
  return (
    <FormDialog
      title={t('operators.changeRoles')}
      action={t('common:save')}
      onSubmit={() => change.mutateAsync()}
      onClose={onClose}
    >
      <RolesEditor value={roles} onChange={setRoles} />
      {isOwn && !isOwner(roles) && <Note tone="warn">{t('operators.losesOwner')}</Note>}
    </FormDialog>
  );
}

/** Sets the password of somebody else, whose sign-ins end. */
export function SetPassword({ name, onClose }: { name: string; onClose: () => void }) {
  const { t } = useTranslation('access');
  const [password, setPassword] = useState('');
  const rule = t('operators.passwordRule', { min: PASSWORD_CHARS_MIN });
  const send = useConditionalCall('Operators/ListOperators', {});
  const set = useChange(() => send('Operators/SetOperatorPassword', { name, password }), {
    refreshes: ['Operators/ListOperators', 'Operators/ListOperatorSessions', 'Audit/ReadAudit'],
    onDone: () => notify(t('password.changed')),
    quiet: true,
  });
  return (
    <FormDialog
      title={t('password.set')}
      action={t('password.set')}
      whyNot={isOperatorPassword(password) ? undefined : rule}
      onSubmit={() => set.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('password.endsSessions', { name })}</p>
      <NewPassword
        autoFocus
        label={t('password.new')}
        value={password}
        onChange={setPassword}
        rule={rule}
        fits={isOperatorPassword}
      />
    </FormDialog>
  );
}

interface RemoveOperatorProps {
  name: string;
  isOwn: boolean;
  onClose: () => void;
  onDone: () => void;
}

export function RemoveOperator({ name, isOwn, onClose, onDone }: RemoveOperatorProps) {
  const { t } = useTranslation(['access', 'common']);
  const sessions = useCall('Operators/ListOperatorSessions', { name }).data?.sessions.length ?? 0;
  const send = useConditionalCall('Operators/ListOperators', {});
  const remove = useChange(() => send('Operators/RemoveOperator', { name }), {
    refreshes: ['Operators/ListOperators', 'Audit/ReadAudit'],
    onDone: () => {
      if (isOwn) void signOut();
      notify(t('operators.removed', { name }));
      onDone();
    },
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('operators.removeTitle')}
      name={name}
      losses={[
        t('operators.lostAccess'),
        ...(sessions ? [t('operators.lostSessions', { count: sessions })] : []),
        ...(isOwn ? [t('operators.lostOwn')] : []),
      ]}
      remedy={t('operators.keysStay')}
      action={t('common:remove')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
