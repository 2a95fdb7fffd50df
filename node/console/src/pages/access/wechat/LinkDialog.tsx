import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useChange } from '@/api/hooks';
import { accessToken } from '@/api/session';
import { post } from '@/api/transport';
import { browserName } from '@/pages/enter/browserName';
import { WechatCode } from '@/pages/enter/WechatCode';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { TextField } from '@/ui/fields';
import { ErrorNote } from '@/ui/notes';
import styles from './wechat.module.css';

/** Asks for the operator's password, then shows the code that links a WeChat account. */
export function LinkDialog({ onClose, onDone }: { onClose: () => void; onDone: () => void }) {
  const { t } = useTranslation('wechatSignIn');
  const [password, setPassword] = useState('');
  // A wrong password is `unauthenticated`, which `call` would send again and so count twice.
  const begin = useChange(
    async () => post('WechatSignIn/BeginWechatLink', { browser: browserName(), password }, { token: await accessToken() }),
    { quiet: true },
  );
  const submit = (event: FormEvent) => {
    event.preventDefault();
    if (!begin.isPending) begin.mutate();
  };
  return (
    <Dialog isOpen title={t('own.link')} onClose={onClose}>
      {begin.data ? (
        <WechatCode key={begin.data.secret} scan={begin.data} onDone={onDone} onAgain={() => begin.mutate()} />
      ) : (
        <form className={styles.stack} onSubmit={submit}>
          <TextField
            label={t('own.password')}
            hint={t('own.passwordText')}
            type="password"
            autoComplete="current-password"
            autoFocus
            isRequired
            value={password}
            onChange={setPassword}
          />
          {begin.error && <ErrorNote error={begin.error} />}
          <Button type="submit" kind="primary" isPending={begin.isPending}>
            {t('own.next')}
          </Button>
        </form>
      )}
    </Dialog>
  );
}
