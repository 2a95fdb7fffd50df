// Functions to begin with: the same as those of `yunbase fn new`.
import type { SourceFile } from '@/api/types';
import database from '../../../../project/src/functions/templates/database.js?raw';
import hello from '../../../../project/src/functions/templates/hello.js?raw';
import http from '../../../../project/src/functions/templates/http.js?raw';
import login from '../../../../project/src/functions/templates/login.js?raw';
import timer from '../../../../project/src/functions/templates/timer.js?raw';
import { bytesOf } from './code/compare';

const CODE = { hello, database, http, timer, login };

export type Template = keyof typeof CODE;
export const TEMPLATES = Object.keys(CODE) as Template[];

/** Version of the SDK that nodes have loaded already. */
const SDK_VERSION = '^4.0.0';

function triggers(template: Template, name: string): object[] {
  if (template === 'http') return [{ type: 'http', path: `/${name}` }];
  if (template === 'timer') return [{ name: 'nightly', type: 'timer', config: '0 0 3 * * * *' }];
  return [];
}

/** The files of a new function. */
export function templateFiles(template: Template, name: string): SourceFile[] {
  const manifest = {
    name: name.toLowerCase(),
    version: '1.0.0',
    private: true,
    main: 'index.js',
    dependencies: { 'wx-server-sdk': SDK_VERSION },
  };
  const texts = {
    'config.json': `${JSON.stringify({ triggers: triggers(template, name) }, null, 2)}\n`,
    'index.js': CODE[template],
    'package.json': `${JSON.stringify(manifest, null, 2)}\n`,
  };
  return Object.entries(texts).map(([path, text]) => ({ path, text, bytes: bytesOf(text) }));
}
