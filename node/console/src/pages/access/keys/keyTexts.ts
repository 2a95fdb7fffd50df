// What a developer does with a new key.
import type { CreateKeyResponse } from '@/api/types';

/** The key as variables of a process. The command line refuses a temporary key, so that one gets names that it does not read. */
export function keyVariables({ secretId, secretKey, sessionToken }: CreateKeyResponse): string {
  if (sessionToken) return `SDK_SECRET_ID=${secretId}\nSDK_SECRET_KEY=${secretKey}\nSDK_SESSION_TOKEN=${sessionToken}`;
  return `YUNBASE_SECRET_ID=${secretId}\nYUNBASE_SECRET_KEY=${secretKey}`;
}

/** A program that uses it, for one environment; a key that opens all needs one to be named. */
export function keyCode(env: string, isTemporary: boolean, { host, protocol }: URL): string {
  const prefix = isTemporary ? 'SDK' : 'YUNBASE';
  return `import tcb from '@cloudbase/node-sdk';

// Without this line and registerHost, the SDK contacts Tencent Cloud.
process.env.TENCENTCLOUD = 'true';
const app = tcb.init({
  env: '${env || '…'}',
  secretId: process.env.${prefix}_SECRET_ID,
  secretKey: process.env.${prefix}_SECRET_KEY,${isTemporary ? '\n  sessionToken: process.env.SDK_SESSION_TOKEN,' : ''}
  serviceUrl: '${protocol}//${host}/admin',
});
app.registerHost?.('${host}', '${protocol.slice(0, -1)}');`;
}
