// The settings of a sender of codes, as `node/services/senders/src/record.rs` defines them.
import type { CodeSender, SetCodeSenderRequest } from '@/api/types';

export const CHANNELS = ['email', 'sms'] as const;
export type Channel = (typeof CHANNELS)[number];

/** The first of a channel is its default. */
export const PROVIDERS = {
  email: ['smtp', 'function'],
  sms: ['tencent', 'aliyun', 'aliyun-verify', 'function'],
} as const;
export type Provider = (typeof PROVIDERS)[Channel][number];

/** The text of each field of the form. */
export type Draft = Record<
  | 'url'
  | 'from'
  | 'user'
  | 'secret'
  | 'template'
  | 'subject'
  | 'notice'
  | 'appId'
  | 'variables'
  | 'function'
  | 'countries'
  | 'dailyLimit',
  string
>;

const DAILY_LIMIT_DEFAULT = 1000;

/** The form for `provider`. Only the limits of a sender with another provider carry over. */
export function draftOf(stored: CodeSender | undefined, provider: Provider): Draft {
  const same = stored?.provider === provider ? stored : undefined;
  return {
    url: same?.url ?? '',
    from: same?.from ?? '',
    user: same?.user ?? '',
    secret: '',
    template: same?.template ?? '',
    subject: same?.subject ?? '',
    notice: same?.notice ?? '',
    appId: same?.appId ?? '',
    variables: same?.variables.join(', ') ?? '',
    function: same?.function ?? '',
    countries: stored?.countries.join(', ') ?? '',
    dailyLimit: String(stored?.dailyLimit ?? DAILY_LIMIT_DEFAULT),
  };
}

/** Also splits at the commas of a Chinese keyboard. */
const listOf = (text: string): string[] => text.split(/[\s,，、]+/).filter(Boolean);

export function requestOf(env: string, channel: Channel, provider: Provider, draft: Draft): SetCodeSenderRequest {
  const sender = {
    channel,
    provider,
    url: draft.url.trim(),
    from: draft.from.trim(),
    user: draft.user.trim(),
    template: draft.template.trim(),
    subject: draft.subject.trim(),
    notice: draft.notice.trim(),
    appId: draft.appId.trim(),
    variables: listOf(draft.variables),
    function: draft.function.trim(),
    countries: listOf(draft.countries),
    dailyLimit: Number(draft.dailyLimit),
  };
  // Spaces can be part of a password, but not of a provider's key.
  return { env, sender, secret: provider === 'smtp' ? draft.secret : draft.secret.trim() };
}

/** Whether an empty secret keeps the stored one. The cluster never sends it to another server or for another user. */
export function keepsSecret(stored: CodeSender | undefined, provider: Provider, { url, user }: Draft): boolean {
  if (!stored?.hasSecret) return false;
  return stored.provider === provider && stored.url === url.trim().replace(/\/+$/, '') && stored.user === user.trim();
}

const REQUIRED: Record<Provider, readonly (keyof Draft)[]> = {
  smtp: ['url', 'from'],
  tencent: ['user', 'appId', 'from', 'template'],
  aliyun: ['user', 'from', 'template'],
  'aliyun-verify': ['user', 'from', 'template'],
  function: ['function'],
};

export type Problem = 'incomplete' | 'smtpUrl' | 'secret' | 'user' | 'template' | 'variables' | 'countries' | 'dailyLimit';

/** The first reason why the cluster would refuse the draft, as far as the page can tell. */
export function problemOf(stored: CodeSender | undefined, provider: Provider, draft: Draft): Problem | undefined {
  if (REQUIRED[provider].some((name) => !draft[name].trim())) return 'incomplete';
  if (provider === 'smtp' && !/^smtp(s|\+plain)?:\/\/./.test(draft.url.trim())) return 'smtpUrl';
  if (draft.user.trim() && !draft.secret.trim() && !keepsSecret(stored, provider, draft)) return 'secret';
  if (draft.secret && !draft.user.trim()) return 'user';
  if (provider === 'smtp' && draft.template.trim() && !draft.template.includes('{code}')) return 'template';
  const variables = listOf(draft.variables);
  if (variables.length > 0 && !variables.includes('code')) return 'variables';
  if (variables.some((name) => name !== 'code' && name !== 'min')) return 'variables';
  if (listOf(draft.countries).some((code) => !/^\+?[1-9]\d{0,2}$/.test(code))) return 'countries';
  return /^[1-9]\d{0,8}$/.test(draft.dailyLimit.trim()) ? undefined : 'dailyLimit';
}
