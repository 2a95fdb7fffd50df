// What a Mini Program needs to reach this cluster through `wx.cloud`.
import { quote } from '@/api/copyAs/commandLine';
import { SAMPLE_COLLECTION } from './sample';

export const CLIENT_FILE = 'wx-cloud.js';
export const CLIENT_PATH = `/sdk/${CLIENT_FILE}`;

/** The first lines of `app.js`. */
export const installCode = (env: string, { origin }: URL) => `require('./${CLIENT_FILE}').install({ url: '${origin}' });
wx.cloud.init({ env: '${env}' });`;

/** Those lines and a first query. Mini Programs have no top-level `await`. */
export const firstCode = (env: string, url: URL) => `${installCode(env, url)}

wx.cloud.database().collection('${SAMPLE_COLLECTION}').get()
  .then(({ data }) => console.log(data), console.error);`;

/** The commands that move an existing project here; they run in its directory. */
export function migrateCommands(env: string, { origin }: URL): string {
  return `yunbase migrate . --url ${quote(origin)}\nyunbase deploy --target ${quote(origin)} --env ${quote(env)}`;
}

export function isLoopback({ hostname }: URL): boolean {
  return /(^|\.)localhost$|^127(\.\d+){3}$|^\[::1\]$/.test(hostname);
}

/** WeChat registers only HTTPS addresses that have a public domain name. */
export function canBeRegistered(url: URL): boolean {
  const isDomain = url.hostname.includes('.') && !/^[\d.]+$/.test(url.hostname);
  return url.protocol === 'https:' && isDomain && !isLoopback(url);
}

/** WeChat keeps a separate list of allowed domains for each of these, and the client uses all four. */
const DOMAIN_KINDS = ['request', 'socket', 'uploadFile', 'downloadFile'] as const;

/** The entry for each list. */
export function domains({ host }: URL): { kind: (typeof DOMAIN_KINDS)[number]; address: string }[] {
  return DOMAIN_KINDS.map((kind) => ({ kind, address: `${kind === 'socket' ? 'wss' : 'https'}://${host}` }));
}
