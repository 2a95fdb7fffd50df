// The first lines of an app, with the names of this cluster in them.
import { SAMPLE_COLLECTION } from './sample';

export const PLATFORMS = ['miniProgram', 'web', 'node'] as const;
export type Platform = (typeof PLATFORMS)[number];

export interface Snippet {
  install: string;
  code: string;
}

const FIND = `const { data } = await app.database().collection('${SAMPLE_COLLECTION}').limit(10).get();`;

/** For the official SDKs. `call` are the lines that do something with `app`. */
export function snippets(env: string, { host, protocol }: URL, call = FIND): Record<'web' | 'node', Snippet> {
  const scheme = protocol.slice(0, -1);
  return {
    web: {
      install: 'npm install @cloudbase/js-sdk',
      code: `import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${env}' });
app.registerHost('${host}', '${scheme}');
await app.auth().signInAnonymously();
${call}`,
    },
    node: {
      install: `npm install @cloudbase/node-sdk\nyunbase key create --env ${env}`,
      code: `const tcb = require('@cloudbase/node-sdk');

const app = tcb.init({
  env: '${env}',
  secretId: process.env.YUNBASE_SECRET_ID,
  secretKey: process.env.YUNBASE_SECRET_KEY,
  serviceUrl: '${scheme}://${host}/admin',
});
${call}`,
    },
  };
}
