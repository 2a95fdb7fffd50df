// What an app developer writes for each way to sign in, with the names of this cluster in it.

/** An app of `@cloudbase/js-sdk`, for browsers. */
function app(env: string, { host, protocol }: URL, accessKey?: string): string {
  const options = accessKey ? `{\n  env: '${env}',\n  accessKey: '${accessKey}',\n}` : `{ env: '${env}' }`;
  return `import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init(${options});
app.registerHost('${host}', '${protocol.slice(0, -1)}');`;
}

export const anonymousCode = (env: string, url: URL) => `${app(env, url)}
await app.auth().signInAnonymously();`;

export const passwordCode = (env: string, url: URL) => `${app(env, url)}
const auth = app.auth();
const { error } = await auth.signInWithPassword({ username, password });`;

export const verificationCode = (env: string, url: URL) => `${app(env, url)}
// Pass { email } for a code by e-mail.
const { data } = await app.auth().signInWithOtp({ phone });
const { error } = await data.verifyOtp({ token: code });`;

export const publishableKeyCode = (env: string, url: URL, key: string) => `${app(env, url, key)}
const { data } = await app.database().collection('articles').get();`;

/** On the developer's own server, beside the key file. */
export const ticketCode = (env: string) => `import tcb from '@cloudbase/node-sdk';
import credentials from './${KEY_FILE}' with { type: 'json' };

const app = tcb.init({ env: '${env}', credentials });
// After authenticating the user, pass a stable user ID of 4 to 32 characters.
const ticket = await app.auth().createTicket('customer-77');`;

export const ticketAppCode = (env: string, url: URL) => `${app(env, url)}
await app.auth().signInWithCustomTicket(async () => {
  const answer = await fetch('https://your-server.example/ticket');
  return answer.text();
});`;

/** The name that the packages' documentation gives the key file. */
export const KEY_FILE = 'tcb_custom_login.json';

/** The key file, as `yunbase auth ticket-key create` prints it. */
export function keyFile(env: string, key: { privateKeyId: string; privateKey: string }): string {
  const content = { private_key_id: key.privateKeyId, private_key: key.privateKey, env_id: env };
  return `${JSON.stringify(content, null, 2)}\n`;
}
