import { KeyRound, MessageCircle, QrCode as QrIcon } from 'lucide-react';
import { type FormEvent, lazy, Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { isError } from '@/api/error';
import { signIn, whyEnded } from '@/api/session';
import { go } from '@/app/place';
import { loadPageWords } from '@/i18n';
import { Button } from '@/ui/Button';
import { TextField } from '@/ui/fields';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Frame } from './Frame';
import styles from './Frame.module.css';
import { isLoopback } from './miniProgram';
import { ScanCode } from './ScanCode';
import { useFirstRun } from './useFirstRun';
import { useWechatOffer } from './useWechatOffer';

const WechatSignIn = lazy(() => loadPageWords().then(() => import('./WechatSignIn')));

/** Shown in the place of any page while nobody is signed in; the page is there again afterwards. */
export default function SignIn() {
  const { t } = useTranslation('enter');
  const [way, setWay] = useState<'password' | 'scan' | 'wechat'>('password');
  const isFirstRun = useFirstRun();
  const offersWechat = useWechatOffer();

  return (
    <Frame title={t('signIn')}>
      {isFirstRun && (
        <Note
          actions={
            <Button small onPress={() => go(['setup'], { env: '' })}>
              {t('setUp')}
            </Button>
          }
        >
          {t('firstRun')}
        </Note>
      )}
      {whyEnded() === 'expired' && <Note>{t('expired')}</Note>}
      {way === 'password' && <PasswordForm />}
      {way === 'scan' && <ScanCode />}
      {way === 'wechat' && (
        <Suspense fallback={<Skeleton lines={6} />}>
          <WechatSignIn />
        </Suspense>
      )}
      <div className={styles.or}>{t('or')}</div>
      {offersWechat && way !== 'wechat' && (
        <Button icon={MessageCircle} onPress={() => setWay('wechat')}>
          {t('byWechat')}
        </Button>
      )}
      {way === 'password' ? (
        <Button icon={QrIcon} onPress={() => setWay('scan')}>
          {t('byScan')}
        </Button>
      ) : (
        <Button icon={KeyRound} onPress={() => setWay('password')}>
          {t('byPassword')}
        </Button>
      )}
      {/* Development clusters listen only on loopback. */}
      {!isFirstRun && isLoopback(new URL(location.origin)) && <p className={styles.hint}>{t('devLogin')}</p>}
    </Frame>
  );
}

function PasswordForm() {
  const { t } = useTranslation('enter');
  const [name, setName] = useState('');
  const [password, setPassword] = useState('');
  const [isPending, setPending] = useState(false);
  const [error, setError] = useState<unknown>();
  const shown = isError(error, 'unauthenticated') ? new Error(t('wrong')) : error;

  const submit = async (event: FormEvent) => {
    event.preventDefault();
    setPending(true);
    setError(undefined);
    try {
      await signIn(name, password);
    } catch (cause) {
      setError(cause);
      setPending(false);
    }
  };

  return (
    <form className={styles.form} onSubmit={(event) => void submit(event)}>
      <TextField label={t('name')} name="username" autoComplete="username" isRequired autoFocus value={name} onChange={setName} />
      <TextField
        label={t('password')}
        name="password"
        type="password"
        autoComplete="current-password"
        isRequired
        value={password}
        onChange={setPassword}
      />
      {error !== undefined && <ErrorNote error={shown} />}
      <Button type="submit" kind="primary" isPending={isPending}>
        {t('signIn')}
      </Button>
    </form>
  );
}
