'use strict';
// The links that apps store in their documents.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { Site } = require('../lib/operator');

const [site, successor] = [new Site(25500), new Site(25520)];
const repo = ['--repo', path.join(scratch, 'links')];
const store = (name, content) => site.cli('storage', 'cp', write('file', content), `:${name}`);
const setRule = (mode) => site.cli('rules', 'set', '_sys.files', mode);

async function linkTo(name, members) {
  const request = { action: 'storage.batchGetDownloadUrl', env: 'prod', access_token: `${site.secretId}.${site.secretKey}` };
  const body = JSON.stringify({ ...request, file_list: [{ fileid: `cloud://prod.prod/${name}`, ...members }] });
  const response = await fetch(`${site.url}/web?env=prod`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  return (await response.json()).data.download_list[0].tempFileURL;
}

async function read(url) {
  const response = await fetch(url);
  return response.ok ? [await response.text(), response.headers.get('cache-control')] : response.status;
}

let link;
before(async () => {
  await site.bootstrap();
  await store('头像 1.txt', 'first');
  await store('other.txt', 'other');
  link = await linkTo('头像 1.txt');
});

test('a link to a file that all may read has no expiry, can be cached, and accepts an appended query', async () => {
  assert.deepEqual([...new URL(link).searchParams.keys()], ['link', 'v']);
  assert.equal(await linkTo('头像 1.txt'), link);
  for (const appended of ['', '?t=1', '&t=1']) assert.deepEqual(await read(link + appended), ['first', 'public, max-age=600'], appended);
  assert.match(await (await fetch(`${link}?imageMogr2/thumbnail/200x`)).text(), /the file is not a JPEG/);
  for (const url of [link.split('?')[0], link.replace('头像 1', 'other'), link.replace(/link=../, 'link=')]) assert.equal(await read(url), 403, url);
});

test('a link with a maxAge expires, and accepts an appended query too', async () => {
  const limited = await linkTo('other.txt', { max_age: 60 });
  assert.ok(Number(new URL(limited).searchParams.get('t')) <= Date.now() / 1000 + 61);
  assert.deepEqual(await read(`${limited}?t=1`), ['other', 'private, no-cache']);
});

test('a replaced file gets another link, and the stored one serves the new content', async () => {
  await store('头像 1.txt', 'second');
  assert.notEqual(await linkTo('头像 1.txt'), link);
  assert.deepEqual(await read(link), ['second', 'no-cache']);
});

test('a link works only while all may read', async () => {
  await setRule('private');
  assert.equal(await read(link), 403);
  assert.match(await linkTo('other.txt'), /\?sign=/);
  await setRule('readonly');
  assert.equal((await read(link))[0], 'second');
});

test('the base of a workbook, whose key comes from that of the links, outlasts a restore', async () => {
  const [file, own] = [path.join(scratch, 'menu.xlsx'), ['--repo', path.join(scratch, 'workbooks')]];
  await site.cli('db', 'import', 'menu', write('menu.jsonl', '{"_id": "tea", "stock": 30}'));
  await site.cli('db', 'export', 'menu', '-f', file);
  await site.cli('db', 'update', 'menu', '{"_id": "tea"}', '{"$inc": {"stock": -12}}');
  await site.cli('backup', 'create', ...own);
  await site.cli('backup', 'restore', ...own, '--yes');
  await site.cli('db', 'import', 'menu', file, '--conflict', 'merge');
  assert.deepEqual(await site.documents('menu'), [{ _id: 'tea', stock: 18 }]);
});

test('a link outlasts a restore into another cluster and under another name, but not a purge', async () => {
  await site.cli('backup', 'create', ...repo);
  await successor.bootstrap({ bootstrap_env: '' });
  await successor.cli('backup', 'restore', ...repo, '--as', 'renamed', '--yes');
  assert.equal((await read(link.replace(site.url, successor.url)))[0], 'second');

  for (const verb of ['delete', 'purge']) await site.cli('env', verb, 'prod', '--yes');
  await site.cli('env', 'create', 'prod');
  await store('头像 1.txt', 'of another owner');
  await linkTo('头像 1.txt');
  assert.equal(await read(link), 403);
});
