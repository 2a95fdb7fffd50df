import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button } from '@/ui/Button';
import { TextField } from '@/ui/fields';
import { NewPassword } from '@/ui/NewPassword';
import { ErrorNote } from '@/ui/notes';
import { isOperatorPassword, PASSWORD_CHARS_MIN } from '../operators/rules';
import { changeOwnPassword } from './changePassword';
import styles from './you.module.css';

/** Changes the password of whoever is signed in. */
export function Password() {
  const { t } = useTranslation('access');
  const [present, setPresent] = useState('');
  const [password, setPassword] = useState('');
  const rule = t('operators.passwordRule', { min: PASSWORD_CHARS_MIN });
  const change = useChange(() => changeOwnPassword(present, password), {
    refreshes: ['Operators/WhoAmI', 'Operators/ListOperatorSessions', 'WechatSignIn/GetWechatSignIn', 'Audit/ReadAudit'],
    onDone: () => {
      setPresent('');
      setPassword('');
      notify(t('password.changed'));
    },
    quiet: true,
  });
  const refusal = !present ? t('password.presentFirst') : isOperatorPassword(password) ? undefined : rule;
  const submit = (event: FormEvent) => {
    event.preventDefault();
    if (!refusal && !change.isPending) change.mutate();
  };
  return (
    <Section title={t('password.own')}>
      <form className={styles.form} onSubmit={submit}>
        <TextField
          label={t('password.present')}
          type="password"
          autoComplete="current-password"
          isRequired
          value={present}
          onChange={setPresent}
        />
        <NewPassword label={t('password.new')} value={password} onChange={setPassword} rule={rule} fits={isOperatorPassword} />
        {change.error && <ErrorNote error={change.error} />}
        <div>
          <Button type="submit" kind="primary" isPending={change.isPending} whyNot={refusal}>
            {t('password.change')}
          </Button>
        </div>
        <p className={styles.hint}>{t('password.ownEnds')}</p>
      </form>
    </Section>
  );
}
