import { strToU8, zipSync } from 'fflate';
import { describe, expect, test } from 'vitest';
import type { FunctionSourceResponse } from '@/api/types';
import type { DroppedFile } from '@/ui/droppedFiles';
import { configIn } from './configJson';
import { readPicked } from './picked';
import { planOf } from './plan';

const dropped = (path: string, content: string | Uint8Array<ArrayBuffer>): DroppedFile => ({
  path,
  file: new File([content], path.replace(/^.*\//, '')),
});
const image = new Uint8Array([0x89, 0x50, 0x4e, 0x47]);
const live: FunctionSourceResponse = {
  number: 3,
  files: [
    { path: 'index.js', text: 'old', bytes: 3 },
    { path: 'lib.js', text: 'lib', bytes: 3 },
  ],
  installedFiles: 12,
  installedBytes: 900,
  moreFiles: 0,
};

describe('a folder', () => {
  test('is a function without what never belongs to one', async () => {
    const picked = await readPicked([
      dropped('pay/index.js', 'new'),
      dropped('pay/.git/HEAD', 'x'),
      dropped('pay/node_modules/x/index.js', 'xx'),
      dropped('pay/logo.png', image),
    ]);
    expect(picked).toMatchObject({ name: 'pay', isWhole: true, installedFiles: 1, installedBytes: 2 });
    expect(picked.files).toEqual([
      { path: 'index.js', bytes: 3, text: 'new' },
      { path: 'logo.png', bytes: 4, text: undefined },
    ]);
    const again = await readPicked([dropped('pay.zip', await picked.pack(false, () => undefined))]);
    expect(again.files.map(({ path, text }) => [path, text])).toEqual([
      ['index.js', 'new'],
      ['logo.png', undefined],
    ]);
  });

  test('of texts changes the live version and keeps its packages', async () => {
    const plan = planOf(await readPicked([dropped('pay/index.js', 'new')]), live);
    expect(plan.edits).toEqual({ files: [{ path: 'index.js', text: 'new' }], removed: ['lib.js'] });
    expect(plan.losesInstalled).toBe(false);
  });

  test('with other files takes the place of everything', async () => {
    const plan = planOf(await readPicked([dropped('pay/index.js', 'new'), dropped('pay/logo.png', image)]), live);
    expect([plan.edits, plan.losesInstalled]).toEqual([undefined, true]);
  });
});

test('loose files are added', async () => {
  const plan = planOf(await readPicked([dropped('lib.js', 'new'), dropped('logo.png', image)]), live);
  expect(plan.edits).toEqual({ files: [{ path: 'lib.js', text: 'new' }], removed: [] });
  expect(plan.unsendable).toEqual(['logo.png']);
});

describe('a zip file', () => {
  test('is shown as what is in it', async () => {
    const zip = zipSync({ pay: { 'index.js': strToU8('云'), node_modules: { 'x.js': strToU8('x') } } });
    const picked = await readPicked([dropped('downloads/my-pay.ZIP', new Uint8Array(zip))]);
    expect(picked).toMatchObject({ name: 'my-pay', installedFiles: 1, files: [{ path: 'index.js', bytes: 3, text: '云' }] });
  });

  test('has to be one', async () => {
    await expect(readPicked([dropped('a.zip', 'no zip')])).rejects.toMatchObject({ problem: 'noZip' });
    await expect(readPicked([])).rejects.toMatchObject({ problem: 'empty' });
  });
});

test('config.json says what calls a new function', () => {
  const text = JSON.stringify({
    permissions: { openapi: [] },
    triggers: [
      { name: 'nightly', type: 'timer', config: '0 0 3 * * * *' },
      { type: 'change', collection: 'orders', kinds: ['update'], filter: { paid: true } },
      { type: 'http', path: '/pay' },
      'odd',
    ],
  });
  expect(configIn([{ path: 'config.json', text, bytes: 1 }])).toEqual({
    timers: [{ name: 'nightly', cron: '0 0 3 * * * *', timeZone: '', missed: '', message: '' }],
    changes: [{ name: 'change2', collection: 'orders', kinds: ['update'], filter: '{"paid":true}' }],
    httpPaths: ['/pay'],
  });
  expect(configIn([{ path: 'config.json', text: '{"permissions": {}}', bytes: 1 }])).toBeUndefined();
  expect(configIn([{ path: 'config.json', text: '{"repeatable": true}', bytes: 1 }])?.repeatable).toBe(true);
  expect(() => configIn([{ path: 'config.json', text: 'no json', bytes: 1 }])).toThrow('config');
});

test('a change of config.json changes those settings of an existing function, and no others', () => {
  const files = (text: string) => [{ path: 'config.json', text, bytes: 1 }];
  const before = files('{"timeout": 9, "triggers": [{"type": "http", "path": "/a"}]}');
  const moved = files('{"timeout": 9, // Seconds.\n "triggers": [{"type": "http", "path": "/b//c"},]}');
  expect(configIn(moved, before)).toEqual({ timers: [], changes: [], httpPaths: ['/b//c'] });
  expect(configIn(files('{"timeout": 20}'), before)).toEqual({ timers: [], changes: [], httpPaths: [], timeoutS: 20 });
  expect(configIn(before, before)).toBeUndefined();
});

test('a change of config.json that a version cannot hold is refused', () => {
  const files = (members: object) => [{ path: 'config.json', text: JSON.stringify(members), bytes: 1 }];
  const members = { envVariables: { A: '1' }, callers: [], aclRule: { invoke: false }, type: 'HTTP' };
  for (const [name, value] of Object.entries(members)) expect(() => configIn(files({ [name]: value }))).toThrow(name);
  expect(configIn(files({ ...members, timeout: 9 }), files(members))).toEqual({ timeoutS: 9 });
  expect(configIn(files({ type: 'Event', envVariables: {} }))).toBeUndefined();
});

test('the retries of a database trigger in config.json are a count, or absent for the default', () => {
  const read = (retries: unknown) => {
    const text = JSON.stringify({ triggers: [{ type: 'change', collection: 'orders', retries }] });
    return configIn([{ path: 'config.json', text, bytes: 1 }])?.changes?.[0]?.retries;
  };
  expect(read(undefined)).toBeUndefined();
  expect(read(1)).toBe(1);
  for (const zero of [0, '0']) expect(read(zero)).toBe(0);
  for (const wrong of [-1, 1.5, 'none']) expect(() => read(wrong)).toThrow('retries');
});
