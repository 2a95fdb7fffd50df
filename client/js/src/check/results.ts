// The result of a step, and the choice of a remedy for an error.

import type { Failure } from '../errors';
import { isObject } from '../objects';
import type { Remedy, STATES, Step } from './texts';

export interface Result {
  state: keyof typeof STATES;
  remedy?: Remedy;
  detail?: string;
}

export const passed = (detail?: string): Result => ({ state: 'passed', detail });
export const warning = (remedy: Remedy, detail?: string): Result => ({ state: 'warning', remedy, detail });
export const failed = (remedy: Remedy, detail?: string): Result => ({ state: 'failed', remedy, detail });

export const LOOPBACK = /\/\/(localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1\])(?![\w.-])/i;
export const NOT_LISTED = /not in domain list|合法域名/;

/** The first match counts. Android reports Chromium's error names, and iOS reports sentences in the phone's language. */
const PLATFORM_CAUSES: [pattern: RegExp, remedy: Remedy][] = [
  [NOT_LISTED, 'domains'],
  [/ERR_CERT|ERR_SSL|certificate|CertPath|SSLHandshake|\b(ssl|tls)\b|证书|證書|憑證/i, 'certificate'],
  [/NAME_NOT_RESOLVED|resolve host|hostname could not be found|主机名/i, 'name'],
  [/INTERNET_DISCONNECTED|NETWORK_CHANGED|offline|interrupted|断开与互联网/i, 'offline'],
  [/login:fail/, 'appid'],
];

const BY_KIND: Record<string, Remedy | undefined> = {
  unreachable: 'unreachable',
  page_data: 'pageData',
  policy: 'signInPolicy',
  wechat_allowlist: 'allowlist',
  wechat_secret: 'secret',
  wechat_login_code: 'appid',
  wechat_unreachable: 'outbound',
};

const BY_NUMBER: Record<number, Remedy | undefined> = { [-501005]: 'environment', [-501000]: 'deploy', [-502003]: 'deploy', [-502005]: 'deploy' };

const USUAL: Partial<Record<Step, Remedy>> = {
  server: 'unreachable',
  picture: 'fileProxy',
  download: 'fileProxy',
  cleanup: 'leftover',
  watch: 'socket',
  function: 'runtime',
};

/** The text of an error, without the queries of URLs: they may hold tokens, and people share screenshots. */
export function describe(error: unknown): string {
  const { errMsg, message, errCode } = (isObject(error) || error instanceof Error ? error : {}) as Partial<IAPIError & Error & { errCode: number }>;
  const text = errMsg ?? `${message ?? String(error)}${errCode && errCode !== -1 ? ` (${errCode})` : ''}`;
  return text.replace(/\?\S+/g, '');
}

/** The remedy for a failure of the client or the server, whose wording never matters. */
function remedyOf(step: Step, { errCode, code, kind = '', foreignStatus }: Partial<Failure>): Remedy | undefined {
  const isTransfer = step === 'upload' || step === 'download';
  if (isTransfer && foreignStatus !== undefined) return 'fileProxy';
  if (isTransfer && errCode === -503002) return 'fileRules';
  if (step === 'function' && code === 'PERMISSION_DENIED') return 'invokeRule';
  return BY_KIND[kind] ?? BY_NUMBER[errCode ?? -1];
}

export function diagnose(step: Step, error: unknown): Result {
  const detail = describe(error);
  // A host's name may contain any word.
  const words = detail.replace(/\w+:\/\/\S+/g, '');
  const thrown = (isObject(error) || error instanceof Error ? error : {}) as Partial<Failure> & { cause?: Failure };
  const failure = thrown.cause ?? thrown;
  // A failure with a code comes from the server, so it quotes no platform.
  const ofPlatform = failure.code === undefined ? PLATFORM_CAUSES.find(([pattern]) => pattern.test(words))?.[1] : undefined;
  const remedy = ofPlatform ?? remedyOf(step, failure) ?? USUAL[step] ?? 'doctor';
  // An app may well forbid its users to upload.
  return (remedy === 'fileRules' ? warning : failed)(remedy, detail);
}
