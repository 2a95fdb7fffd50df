// The first lines of an app, with the names of this cluster in them.
import { keyCode } from '../access/keys/keyTexts';
import { SAMPLE_COLLECTION } from './sample';

export const PLATFORMS = ['miniProgram', 'web', 'node'] as const;
export type Platform = (typeof PLATFORMS)[number];

export interface Snippet {
  install: string;
  code: string;
}

const FIND = `const { data } = await app.database().collection('${SAMPLE_COLLECTION}').limit(10).get();`;

/** For the official SDKs. `call` are the lines that do something with `app`. */
export function snippets(env: string, url: URL, call = FIND): Record<'web' | 'node', Snippet> {
  return {
    web: {
      install: 'npm install @cloudbase/js-sdk@3.11.4',
      code: `import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${env}' });
app.registerHost('${url.host}', '${url.protocol.slice(0, -1)}');
await app.auth().signInAnonymously();
${call}`,
    },
    node: {
      install: `npm install @cloudbase/node-sdk@4.2.3\nyunbase key create --env ${env}`,
      code: `${keyCode(env, false, url)}\n${call}`,
    },
  };
}
