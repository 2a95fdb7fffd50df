// The result of a step, and the choice of a remedy for an error.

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
const CAUSES: [pattern: RegExp, remedy: Remedy, only?: Step][] = [
  [NOT_LISTED, 'domains'],
  [/ERR_CERT|ERR_SSL|certificate|CertPath|SSLHandshake|\b(ssl|tls)\b|证书|證書|憑證/i, 'certificate'],
  [/NAME_NOT_RESOLVED|resolve host|hostname could not be found|主机名/i, 'name'],
  [/INTERNET_DISCONNECTED|NETWORK_CHANGED|offline|interrupted|断开与互联网/i, 'offline'],
  [/HTTP status 50[234]/, 'notReady', 'server'],
  [/HTTP status/, 'otherSite', 'server'],
  [/cannot reach/, 'unreachable'],
  [/-501005/, 'environment'],
  [/\(40164\)/, 'allowlist'],
  [/wechat set|\(40243\)/, 'secret'],
  [/login code is invalid|login:fail/, 'appid'],
  [/WeChat cannot be reached|request to WeChat timed out/, 'outbound'],
  [/sign_in\.wechat/, 'signInPolicy'],
  [/-50200[35]|-501000/, 'deploy'],
  [/invoke[._]/, 'invokeRule', 'function'],
  [/yunbaseFiles/, 'pageData'],
  [/HTTP status/, 'fileProxy', 'upload'],
  [/-503002/, 'fileRules', 'upload'],
  [/HTTP status/, 'fileProxy', 'download'],
  [/-503002/, 'fileRules', 'download'],
];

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

export function diagnose(step: Step, error: unknown): Result {
  const detail = describe(error);
  // A host's name may contain any word.
  const words = detail.replace(/\w+:\/\/\S+/g, '');
  const remedy = CAUSES.find(([pattern, , only = step]) => only === step && pattern.test(words))?.[1] ?? USUAL[step] ?? 'doctor';
  // An app may well forbid its users to upload.
  return (remedy === 'fileRules' ? warning : failed)(remedy, detail);
}
