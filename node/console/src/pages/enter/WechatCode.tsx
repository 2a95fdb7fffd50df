import { RotateCw } from 'lucide-react';
import { useEffect, useEffectEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { isError } from '@/api/error';
import { pause } from '@/api/pause';
import { post } from '@/api/transport';
import type { SignInResponse, TakeWechatScanResponse, WechatScan } from '@/api/types';
import { Button } from '@/ui/Button';
import { ErrorNote, Note } from '@/ui/notes';
import styles from './Frame.module.css';

const POLL_MS = 1000;
const IMAGE_PX = 200;
const REFUSALS = ['wrong_number', 'not_linked', 'linked_to_another', 'revoked'] as const;

async function outcomeOf(secret: string, signal: AbortSignal): Promise<TakeWechatScanResponse> {
  for (;;) {
    await pause(POLL_MS);
    signal.throwIfAborted();
    try {
      const answer = await post('WechatSignIn/TakeWechatScan', { secret }, { signal });
      if (answer.state !== 'waiting') return answer;
    } catch (error) {
      if (isError(error, 'not_found')) return { state: 'expired' };
      // Another node knows the scan too.
      if (!isError(error, 'OUTCOME_UNKNOWN')) throw error;
    }
  }
}

export interface WechatCodeProps {
  scan: WechatScan;
  /** Gets the session, unless the scan has linked an account. */
  onDone: (signedIn: SignInResponse | undefined) => void;
  onAgain: () => void;
}

/** Shows the code and the digits of one scan until a phone has answered it. */
export function WechatCode({ scan, onDone, onAgain }: WechatCodeProps) {
  const { t } = useTranslation('wechatSignIn');
  const [ended, setEnded] = useState<(typeof REFUSALS)[number] | 'expired'>();
  const [error, setError] = useState<unknown>();
  const finish = useEffectEvent(({ state, signedIn }: TakeWechatScanResponse) => {
    if (signedIn || state === 'linked') onDone(signedIn);
    else setEnded(REFUSALS.find((refusal) => refusal === state) ?? 'expired');
  });
  useEffect(() => {
    const controller = new AbortController();
    outcomeOf(scan.secret, controller.signal).then(
      (outcome) => finish(outcome),
      (cause: unknown) => controller.signal.aborted || setError(cause),
    );
    return () => controller.abort();
  }, [scan.secret]);

  if (!ended && error === undefined) {
    return (
      <div className={styles.scan}>
        <img alt={t('code')} src={`data:${scan.contentType};base64,${scan.image}`} width={IMAGE_PX} height={IMAGE_PX} />
        <p className={styles.lead}>{t('scan')}</p>
        <strong className={styles.digits}>{scan.number}</strong>
      </div>
    );
  }
  return (
    <>
      {ended ? <Note tone="danger">{t(`ended.${ended}`)}</Note> : <ErrorNote error={error} />}
      <Button kind="primary" icon={RotateCw} onPress={onAgain}>
        {t('again')}
      </Button>
    </>
  );
}
