'use strict';
// A repository in a bucket, behind a relay that can give the wrong listings and the errors of an S3 service.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { after, afterEach, before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');

const [s3, site] = [new Site(24500), new Site(24520)];
const RELAY_PORT = 24540;
const backup = (...words) => ['backup', ...words, '--repo', `s3://prod/backups?endpoint=http://127.0.0.1:${RELAY_PORT}`];
const EMPTY = [200, '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'];
const ARCHIVED = [403, '<Error><Code>InvalidObjectState</Code><Message>Restore the object first.</Message></Error>'];
const intact = async () => (await site.rows(...backup('verify'))).map((row) => row.intact);

/** Receives `METHOD URL`, and may return a status and a body to answer with. */
let intercept;
afterEach(() => void (intercept = undefined));
const relay = http.createServer(async (request, response) => {
  const { method, url, headers } = request;
  const answer = await intercept?.(`${method} ${decodeURIComponent(url)}`);
  if (answer) return void response.writeHead(answer[0]).end(answer[1]);
  const upstream = http.request({ host: '127.0.0.1', port: s3.nodes[0].s3, method, path: url, headers, agent: false });
  upstream.on('response', (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers))).on('error', () => response.destroy());
  request.pipe(upstream);
});

before(async () => {
  await Promise.all([s3.bootstrap(), site.bootstrap(), once(relay.listen(RELAY_PORT, '127.0.0.1'), 'listening')]);
  for (const cluster of [s3, site]) Object.assign(cluster.variables, { AWS_ACCESS_KEY_ID: s3.secretId, AWS_SECRET_ACCESS_KEY: s3.secretKey });
});
after(() => relay.close().closeAllConnections());

test('a cluster refuses its own S3 port, also behind a proxy', async () => {
  for (const words of [['create'], ['schedule', 'set']]) await s3.refuses(backup(...words, '--all'), 6, /of the cluster that it backs up/);
  assert.equal(await s3.cli('storage', 'ls'), '');
});

test('a temporary key takes backups, but is refused for a schedule', async () => {
  const key = await s3.value('key', 'create', '--env', 'prod', '--temporary', '--hours', '1');
  const variables = { AWS_ACCESS_KEY_ID: key.secret_id, AWS_SECRET_ACCESS_KEY: key.secret_key, AWS_SESSION_TOKEN: key.session_token };
  for (const content of ['first', 'second']) {
    await site.cli('storage', 'cp', write('file', content), ':file');
    await site.refuses(backup('create'), 0, /backing up prod/, variables);
  }
  await site.refuses(backup('schedule', 'set'), 2, /temporary S3 key/, variables);
});

test('whichever listing comes back empty, a prune deletes nothing that is needed', async () => {
  for (let [wrong, listings] = [1, 1]; wrong <= listings; wrong++) {
    let seen = 0;
    intercept = (request) => request.includes('list-type') && ++seen === wrong && EMPTY;
    await site.attempt(backup('prune'));
    listings = Math.max(listings, seen < wrong ? 0 : wrong + 1);
  }
  intercept = (request) => /list-type.*prod\/backups/.test(request) && EMPTY;
  await site.refuses(backup('prune'), 6, /no complete backup of it was found/);
  intercept = undefined;
  assert.deepEqual(await intact(), [true, true]);
});

test('a prune is refused while a restore reads, and one restore does not remove the lock of another', async () => {
  let [isLocked, resume] = [false];
  intercept = async (request) => {
    isLocked ||= /^PUT .*\/locks\//.test(request);
    if (isLocked && !resume && /^GET .*\/objects\//.test(request)) await new Promise((resolve) => (resume = resolve));
  };
  const [{ from }] = await site.rows(...backup('list'));
  const restoring = site.cli(...backup('restore', '--at', from, '--as', 'copy', '--yes'));
  await until(() => Boolean(resume));
  await site.cli(...backup('restore', '--as', 'other', '--yes'));
  await site.refuses(backup('prune', '--keep', '1s'), 5, /locked in the repository by `backup-restore-/);
  resume();
  await restoring;
  assert.equal(String(await site.download('file', 'copy')), 'first');
});

test('objects in an archive class count as damaged, and the next backup stores them again', async () => {
  const rewritten = new Set();
  intercept = (request) => {
    const [method, url] = request.split(' ');
    if (method === 'PUT') rewritten.add(url);
    return method === 'GET' && /\/objects\/../.test(url) && !rewritten.has(url) && ARCHIVED;
  };
  await site.refuses(backup('verify'), 1, /is in an archive storage class/);
  await site.cli(...backup('create'));
  assert.equal((await site.value(...backup('drill'))).passed, true);
});

test('an idle environment is written ever more rarely, and its present can still be restored', async () => {
  await site.cli(...backup('schedule', 'set'));
  await site.archived(...backup().slice(1));
  const writes = [];
  intercept = (request) => void (request.startsWith('PUT') && writes.push(request));
  await sleep(22000);
  // After 4, 8 and 16 seconds at the earliest.
  assert.ok(writes.length <= 3, writes.join('\n'));
  await site.cli(...backup('restore', '--at', new Date().toISOString(), '--dry-run'));
  await site.cli('backup', 'schedule', 'remove');
  await site.cli(...backup('prune'));
});
