import { useTranslation } from 'react-i18next';
import type { VerifyAppSecretResponse } from '@/api/types';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';

/** What WeChat said about the AppSecret of an app. */
export type Verdict = VerifyAppSecretResponse & { appid: string };

const TONES = { valid: 'info', invalid: 'danger', blocked: 'warn', unknown: 'warn' } as const;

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
