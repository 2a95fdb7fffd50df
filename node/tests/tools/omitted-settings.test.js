'use strict';
// A command keeps the stored settings that it omits, and removing one is explicit.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { write } = require('../lib/programs');
const { Site } = require('../lib/operator');

const site = new Site(24470);
const validator = (...words) => ['db', 'collection', 'validator', 'todos', ...words];
// Nothing is sent to it.
const UNUSED_URL = 'http://127.0.0.1:9';

before(() => site.bootstrap());

test('a validator is shown, changes its level or its schema alone, and is removed only on request', async () => {
  const schema = { required: ['title'] };
  await site.cli('db', 'collection', 'create', 'todos');
  await site.refuses(validator('--level', 'strict'), 4, /has no schema/);
  await site.cli(...validator('{"required": ["name"]}', '--level', 'warn'));
  await site.cli(...validator(JSON.stringify(schema)));
  assert.deepEqual(await site.value(...validator()), { collection: 'todos', level: 'warn', schema });
  await site.cli(...validator('--level', 'strict'));
  await site.refuses(validator('{}'), 2, /--remove/);
  await site.cli(...validator('--remove', '--dry-run'));
  assert.deepEqual(await site.value(...validator()), { collection: 'todos', level: 'strict', schema });
  await assert.rejects(site.cli('db', 'insert', 'todos', '{}'), /field 'title' is missing/);
  await site.cli(...validator('--remove'));
  assert.deepEqual(await site.value(...validator()), { collection: 'todos', level: 'off', schema: null });
  await site.cli('db', 'insert', 'todos', '{}');
});

test('a sender keeps its limits, and the settings of its provider', async () => {
  const set = (...words) => site.value('auth', 'sender', 'set', 'sms', ...words);
  const first = await set('--provider', 'tencent', '--url', UNUSED_URL, '--user', 'id', '--secret-file', write('secret', 'first'),
    '--app-id', '1', '--from', 'Shop', '--template', 'T1', '--notice', 'T2', '--country', '852', '--daily-limit', '50');
  assert.deepEqual(await set('--secret-file', write('secret', 'second')), first);
  assert.deepEqual(await set('--notice', ''), { ...first, notice: '' });
  const { provider, template, countries, daily_limit: limit } = await set('--provider', 'aliyun', '--url', UNUSED_URL, '--user', 'id',
    '--secret-file', write('secret', 'third'), '--from', 'Shop', '--template', 'T3');
  assert.deepEqual([provider, template, countries, limit], ['aliyun', 'T3', ['852'], 50]);
});

test('a service keeps its timeout, and a Mini Program its base URL', async () => {
  await site.cli('service', 'set', 'stock', '--url', UNUSED_URL, '--idle-timeout', '300');
  assert.equal((await site.value('service', 'set', 'stock', '--url', `${UNUSED_URL}/v2`)).idle_timeout, 300);

  const setApp = (...words) => site.cli('wechat', 'set', 'wx1', '--secret-file', write('secret', 'app'), '--no-verify', ...words);
  await setApp('--base-url', UNUSED_URL);
  await setApp();
  assert.deepEqual((await site.rows('wechat', 'list')).map((app) => app.base_url), [UNUSED_URL]);
});
