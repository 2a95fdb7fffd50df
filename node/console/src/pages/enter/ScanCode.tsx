import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { isError } from '@/api/error';
import { adopt } from '@/api/session';
import { post } from '@/api/transport';
import { pathTo } from '@/app/place';
import { Button } from '@/ui/Button';
import { CopyButton } from '@/ui/Copy';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { QrCode } from '@/ui/QrCode';
import { browserName } from './browserName';
import styles from './Frame.module.css';

/** Shows a QR code and signs in as soon as a phone that is signed in has confirmed it. */
export function ScanCode() {
  const { t } = useTranslation('enter');
  const [code, setCode] = useState<string>();
  const [isRefused, setRefused] = useState(false);
  const [error, setError] = useState<unknown>();
  const [round, setRound] = useState(0);

  // biome-ignore lint/correctness/useExhaustiveDependencies: another round takes another code.
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    setCode(undefined);
    setRefused(false);
    setError(undefined);
    const wait = async () => {
      const begun = await post('Operators/BeginScan', { browser: browserName() }, { signal });
      setCode(begun.code);
      const life = begun.untilMs - Date.now();
      // A clock that is wrong must not make codes that are over at once.
      const until = performance.now() + (life > 10_000 ? life : 60_000);
      while (performance.now() < until) {
        const { state, signedIn } = await post('Operators/TakeScan', { secret: begun.secret }, { signal });
        if (signedIn) return adopt(signedIn);
        if (state === 'REFUSED') return setRefused(true);
      }
      setRound((count) => count + 1);
    };
    wait().catch((cause: unknown) => {
      if (signal.aborted) return;
      // The code is over by the cluster's clock.
      if (isError(cause, 'not_found')) setRound((count) => count + 1);
      else setError(cause);
    });
    return () => controller.abort();
  }, [round]);

  const again = () => setRound((count) => count + 1);
  if (error !== undefined) return <ErrorNote error={error} onRetry={again} />;
  if (isRefused) {
    return (
      <Note
        tone="warn"
        actions={
          <Button small onPress={again}>
            {t('scanAgain')}
          </Button>
        }
      >
        {t('refused')}
      </Note>
    );
  }
  const link = code && `${location.origin}${pathTo(['scan'], '')}#${code}`;
  const isLocal = /^(localhost|127\.|\[::1\])/.test(location.host);
  return (
    <div className={styles.scan}>
      {link ? <QrCode text={link} label={t('qrCode')} size={184} /> : <Skeleton lines={6} />}
      <p className={styles.lead}>{t('scanText')}</p>
      {link && (
        <span className={styles.copy}>
          {t('copyLink')} <CopyButton text={link} label={t('copyLink')} />
        </span>
      )}
      {isLocal && <Note tone="warn">{t('scanLocal')}</Note>}
    </div>
  );
}
