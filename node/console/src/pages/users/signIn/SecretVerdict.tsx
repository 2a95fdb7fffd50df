import { useTranslation } from 'react-i18next';
import { queryClient, useCall } from '@/api/hooks';
import type { VerifyAppSecretResponse } from '@/api/types';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';

/** What WeChat said about the AppSecret of an app. */
export type Verdict = VerifyAppSecretResponse & { appid: string };

const TONES = { valid: 'info', invalid: 'danger', blocked: 'warn', unknown: 'warn' } as const;

/** WeChat limits the requests for tokens, so a verdict is reused for this long. */
const STALE_MS = 300_000;

/** Makes `answer` the verdict on the stored secret, so that WeChat is not asked again. */
export function keepVerdict(env: string, appid: string, answer: VerifyAppSecretResponse): Verdict {
  queryClient.setQueryData(['Wechat/VerifyAppSecret', { env, appid }], answer);
  return { ...answer, appid };
}

/** Asks WeChat about the stored secret, and warns unless it is accepted. The cluster stores no verdict, because it would age. */
export function SecretWarning({ env, appid }: { env: string; appid: string }) {
  const { data } = useCall('Wechat/VerifyAppSecret', { env, appid }, { staleMs: STALE_MS });
  return data && data.verdict !== 'valid' ? <SecretVerdict of={{ ...data, appid }} /> : null;
}

/** The verdict in the language of the page, and the cluster's explanation unless all is well. */
export function SecretVerdict({ of: { appid, verdict, message } }: { of: Verdict }) {
  const { t } = useTranslation('users');
  const kind = Object.hasOwn(TONES, verdict) ? (verdict as keyof typeof TONES) : 'unknown';
  return (
    <Note tone={TONES[kind]}>
      <Text>{t(`signIn.wechat.verdicts.${kind}`, { appid })}</Text>
      {kind !== 'valid' && <Text lines>{message}</Text>}
    </Note>
  );
}
