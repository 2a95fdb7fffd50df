'use strict';
// What code written for the vendor's cloud relies on: the context of a call, paths, old environment names and public URLs.

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const path = require('node:path');
const test = require('node:test');

const PUBLIC_URL = 'https://api.example.test';
require('../clients/js/own-cluster')({ portOffset: 800, env: { YUNBASE_PUBLIC_URL: `${PUBLIC_URL}/` } });
const { viewPath } = require('../lib/views');
const { ANEW, call, cli, collection, deploy, dev, eventually, refusal, rows } = require('./harness');

const OLD_ENV = 'cloud1-old';

async function post(node, route, body, headers) {
  const response = await fetch(`${node}${route}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...ANEW, ...headers },
    body: JSON.stringify(body),
  });
  return response.json();
}

/** Signs in with the development sign-in, and returns the access token. */
async function signIn(name, env = dev.env) {
  const auth = (route, body) => post(dev.http[0], `/auth/v1/${route}?client_id=${env}`, body, { 'x-device-id': name });
  const { provider_token } = await auth('provider/token', { provider_id: 'wxtest', provider_code: 'code', development: true });
  return (await auth('signin/with/provider', { provider_token })).access_token;
}

const web = (token, action, members, { node = dev.http[0], headers } = {}) =>
  post(node, '/web', { action, access_token: token, ...members }, headers);

const get = (route) => fetch(`${dev.http[1]}${route}`, { headers: ANEW });

test.before(() => {
  const sdk = (env) => `const cloud = require('wx-server-sdk'); cloud.init({ env: ${env} });`;
  const current = sdk('cloud.DYNAMIC_CURRENT_ENV');
  deploy({
    context: {
      source: `${current} exports.main = async (event) => event.depth
        ? (await cloud.callFunction({ name: 'context', data: { depth: event.depth - 1 } })).result
        : { source: cloud.getWXContext().SOURCE, userInfo: event.userInfo, secret: process.env.WX_APP_SECRET };`,
      timeout: 60,
      envVariables: { WX_APP_SECRET: 's', WX_APPID: 'wxtest' },
    },
    scheduled: {
      source: `${current} exports.main = async () => {
        const { result } = await cloud.callFunction({ name: 'context' });
        await cloud.database().collection('sources').doc('timer').set({ data: { own: cloud.getWXContext().SOURCE, nested: result.source } });
      };`,
      timeout: 60,
      triggers: [{ name: 'often', type: 'timer', config: '*/3 * * * * * *' }, { name: 'payday', type: 'timer', config: '0 0 12 LW * ? *' }],
    },
    paths: {
      source: 'exports.main = async (event) => ({ statusCode: 200, body: event.path });',
      triggers: [{ type: 'http', path: '/whole' }, { type: 'http', path: '/api/*' }],
    },
    tickets: {
      source: `const tcb = require('@cloudbase/node-sdk');
        exports.main = async ({ env = tcb.SYMBOL_CURRENT_ENV, credentials }) => tcb.init({ env, credentials }).auth().createTicket('admin-1');`,
      timeout: 60,
    },
    files: {
      source: `${sdk(`'${OLD_ENV}'`)} exports.main = async ({ name }) => {
        await cloud.uploadFile({ cloudPath: name, fileContent: Buffer.from('content') });
        return (await cloud.getTempFileURL({ fileList: ['cloud://${OLD_ENV}.636c-1250000000/' + name] })).fileList[0];
      };`,
      timeout: 60,
    },
  });
  cli('db', 'collection', 'create', 'sources');
});

test('SOURCE names the first caller, then each function in between', async () => {
  const token = await signIn('ann');
  assert.equal((await call('context', {}, { token })).source, 'wx_client');
  assert.equal((await call('context', { depth: 2 }, { token })).source, 'wx_client,scf,scf');
  await eventually(1, () => assert.deepEqual(rows('db', 'find', 'sources'), [{ _id: 'timer', own: 'wx_trigger', nested: 'wx_trigger,scf' }]), 60000);
  cli('fn', 'delete', 'scheduled', '--yes');
});

test("a page's own userInfo and a function's own WX_ variables arrive", async () => {
  const result = await call('context', { userInfo: { nickName: 'Ann', openId: 'forged' } }, { token: await signIn('ann') });
  assert.deepEqual(result.userInfo, { nickName: 'Ann', appId: 'wxtest', openId: 'dev-ann' });
  assert.equal(result.secret, 's');
});

test('event.path is relative below a path with /*, and either form of a path has one owner', async () => {
  for (const [route, seen] of [['/whole/users', '/whole/users'], ['/api/users', '/users'], ['/api', '/']]) {
    assert.equal(await (await get(`/http/${dev.env}${route}`)).text(), seen);
  }
  for (const taken of ['/api', '/whole/*']) {
    const rival = { source: 'exports.main = async () => 1;', triggers: [{ type: 'http', path: taken }] };
    assert.throws(() => deploy({ rival }), /already routed to function `paths`/);
  }
});

test('an old environment name is refused with the remedy, and works once it is an alias', async () => {
  await assert.rejects(call('files', { name: 'a.txt' }), new RegExp(`yunbase env alias add ${OLD_ENV} --env ${dev.env}`));
  assert.match(cli('env', 'alias', 'add', OLD_ENV, '--dry-run'), /add the alias/);
  assert.deepEqual(rows('env', 'alias', 'list'), []);
  assert.deepEqual([1, 2].map(() => rows('env', 'alias', 'add', OLD_ENV)[0].added), [true, false]);
  assert.deepEqual(rows('env', 'alias', 'list'), [{ alias: OLD_ENV }]);
  assert.equal(refusal('env', 'alias', 'remove', 'unknown').status, 4);

  await eventually(dev.http.length, async () => {
    const file = await call('files', { name: 'a.txt' });
    assert.equal(file.tempFileURL.split('?')[0], `${PUBLIC_URL}/storage/${dev.env}/a.txt`);
  });
  assert.equal(await (await get(`/storage/${OLD_ENV}/a.txt`)).text(), 'content');
  const { data } = await web(await signIn('ann', OLD_ENV), 'storage.getViewToken', { env: OLD_ENV });
  assert.deepEqual(data, { env: dev.env, aliases: [OLD_ENV], token: '', expiresIn: 7200 });
});

test('a new ticket key works in a function that uses the old name, and a ticket may name an alias', async () => {
  const [key] = rows('auth', 'ticket-key', 'create');
  const ticketOf = (env, credentials = key) => call(`tickets?env=${dev.env}`, { env, credentials });
  const signInWith = (ticket, env = OLD_ENV) => post(dev.http[0], `/auth/v1/signin/custom?client_id=${env}`, { ticket });
  const envOf = (ticket) => JSON.parse(Buffer.from(ticket.split('.')[1], 'base64url')).env;

  const renamed = { ...key, env_id: OLD_ENV };
  const tickets = [await ticketOf(OLD_ENV), await ticketOf(dev.env), await ticketOf(undefined, renamed), await ticketOf(OLD_ENV, renamed)];
  assert.deepEqual(tickets.map(envOf), [dev.env, dev.env, dev.env, OLD_ENV]);
  const users = new Set();
  for (const ticket of tickets) {
    const { sub, error_description: problem } = await signInWith(ticket);
    assert.ok(sub, problem);
    users.add(sub);
  }
  assert.equal(users.size, 1);

  // The first environment with the alias keeps it, so a ticket is valid in only one.
  cli('env', 'create', 'staging');
  cli('env', 'alias', 'add', OLD_ENV, '--env', 'staging');
  const [other] = rows('auth', 'ticket-key', 'create', '--env', 'staging');
  const [named, aliased] = [await ticketOf('staging', other), await ticketOf(OLD_ENV, { ...other, env_id: OLD_ENV })];
  await eventually(1, async () => assert.ok((await signInWith(named, 'staging')).sub));
  assert.match((await signInWith(aliased, 'staging')).error_description, /for another environment/);
  assert.match((await signInWith(await ticketOf(OLD_ENV, other))).error_description, /its key does not belong to this environment/);
});

test('a view token reads what its user may read, until the user signs out, and is no access token', async () => {
  cli('rules', 'set', '_sys.files', 'private');
  const [owner, other] = [await signIn('owner'), await signIn('other')];
  const { data: upload } = await web(owner, 'storage.getUploadMetadata', { path: 'mine.txt' });
  const stored = await fetch(upload.url.replace(PUBLIC_URL, dev.http[0]), { method: 'PUT', headers: { authorization: upload.authorization }, body: 'mine' });
  assert.equal(stored.status, 200);
  const viewToken = async (token, signs = true) => (await web(token, 'storage.getViewToken', { signs })).data;
  const status = async (grant) => (await get(viewPath(dev.env, 'mine.txt', grant))).status;

  const viewer = await viewToken(owner);
  assert.equal(await status(viewer), 200);
  assert.equal(await status(await viewToken(other)), 403);
  for (const token of [owner, viewer.token.slice(1), '']) assert.equal(await status({ ...viewer, token }), 403);
  assert.ok((await web(viewer.token, 'storage.getViewToken')).code);

  // A client that signs no paths puts all of its right into each URL.
  const unsigned = await viewToken(owner, false);
  assert.equal(await status(unsigned), 403);
  cli('rules', 'set', '_sys.files', 'readonly');
  assert.equal(await status(unsigned), 200);
  cli('rules', 'set', '_sys.files', 'private');

  await post(dev.http[2], `/auth/v1/user/signout?client_id=${dev.env}`, {}, { authorization: `Bearer ${owner}` });
  assert.equal(await status(viewer), 403);
});

test('a write with an idempotency key takes effect once for each user and request, on any node', async () => {
  const notes = await collection();
  const add = async (token, text, node) => {
    const members = { collectionName: notes.collectionName, data: [JSON.stringify({ text })] };
    return (await web(token, 'database.insertDocument', members, { node, headers: { 'idempotency-key': 'k1' } })).data.insertedIds[0];
  };
  const token = await signIn('ann');
  const ids = await Promise.all(dev.http.map((node) => add(token, 'a', node)));
  ids.push(await add(await signIn('ann'), 'a'));
  assert.equal(new Set(ids).size, 1);
  await add(token, 'b');
  await add(await signIn('bob'), 'a');
  const insert = { action: 'database.insertDocument', envName: dev.env, collectionName: notes.collectionName, data: ['{"text": "c"}'] };
  const headers = { authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'idempotency-key': 'k1' };
  assert.match((await post(dev.http[0], '/admin', insert, headers)).message, /does not take the header/);
  assert.equal((await notes().count()).total, 3);
});

test('every node serves the client', async () => {
  const built = readFileSync(path.join(__dirname, '../../../client/js/dist/wx-cloud.js'), 'utf8');
  for (const node of dev.http) assert.equal(await (await fetch(`${node}/sdk/wx-cloud.js`, { headers: ANEW })).text(), built);
});
