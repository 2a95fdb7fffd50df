'use strict';
// Once the end of some access is confirmed, the very next request is refused: by every node, and for a function by the one that confirmed it.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { before, test } = require('node:test');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');

const site = new Site(23800);
const { env } = site;
const ROOT = `${site.secretId}.${site.secretKey}`;
const PASSWORD = 'password-1';

async function send(url, token, body) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(url, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) });
  return { status: response.status, text: await response.text() };
}

async function succeed(...request) {
  const { status, text } = await send(...request);
  assert.equal(status, 200, text);
  return JSON.parse(text);
}

const manage = (node, method, message) => succeed(`${node}/yunbase.v1.${method}`, ROOT, message);

/** On each node, `grant` returns a request that works, and the call that must make it fail with `status`, also on the `others`. */
async function assertEndsAtOnce(status, rounds, grant, others = site.urls()) {
  for (const [index, node] of site.urls().entries()) {
    for (let round = 0; round < rounds; round++) {
      const { request, revoke } = await grant(node, `name${index}${round}`);
      await succeed(...request);
      await manage(node, ...revoke);
      const [url, ...rest] = request;
      await Promise.all([...new Set([node, ...others])].map(async (asked) => {
        const reply = await send(url.replace(node, asked), ...rest);
        assert.equal(reply.status, status, `${asked} after ${node}: ${reply.text}`);
      }));
    }
  }
}

before(() => site.startThree({ bootstrap_preset: 'open' }));

test('a deleted key', () => assertEndsAtOnce(401, 5, async (node) => {
  const { secretId, secretKey } = await manage(node, 'Cluster/CreateKey', { env });
  return {
    request: [`${node}/yunbase.v1.Aliases/ListAliases`, `${secretId}.${secretKey}`, { env }],
    revoke: ['Cluster/DeleteKey', { secretId }],
  };
}));

test('a withdrawn signing key', async () => {
  await manage(site.url, 'Auth/CreateUser', { env, username: 'alice', password: PASSWORD });
  await assertEndsAtOnce(401, 1, async (node) => {
    const { access_token: token } = await succeed(`${node}/auth/v1/signin?env=${env}`, undefined, { username: 'alice', password: PASSWORD });
    return { request: [`${node}/auth/v1/user/me?env=${env}`, token], revoke: ['Auth/RotateSigningKey', { env }] };
  });
});

test('a changed policy', () => assertEndsAtOnce(400, 1, async (node) => {
  const set = (value) => ['Policies/UpdatePolicy', { env, set: [{ name: 'sign_in.anonymous', value }] }];
  await manage(node, ...set('true'));
  return { request: [`${node}/auth/v1/signin/anonymously?env=${env}`, undefined, {}], revoke: set('false') };
}));

test('a deleted environment', () => assertEndsAtOnce(404, 1, async (node, name) => {
  await manage(node, 'Cluster/CreateEnvironment', { name });
  return { request: [`${node}/yunbase.v1.Aliases/ListAliases`, ROOT, { env: name }], revoke: ['Deletions/DeleteEnvironment', { name }] };
}));

test('a deleted function', async () => {
  const source = 'exports.main = async () => 1;';
  await site.deploy(Object.fromEntries(site.nodes.map((_, index) => [`name${index}0`, { source }])));
  await assertEndsAtOnce(404, 1, async (node, name) => (
    { request: [`${node}/v1/functions/${name}?env=${env}`, ROOT, {}], revoke: ['Functions/Delete', { env, name }] }), []);
});

test('a paused node refuses a key that was deleted meanwhile', async (t) => {
  const [paused, other] = site.urls();
  const { child } = site.nodes[0].server;
  t.after(() => child.kill('SIGCONT'));
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli('db', 'insert', 'orders', '{"_id": "private"}');
  const { secretId, secretKey } = await manage(other, 'Cluster/CreateKey', { env });
  const key = `${secretId}.${secretKey}`;
  const queries = [
    ['/yunbase.v1.Data/Execute', { env, find: { collection: 'orders' } }],
    ['/yunbase.v1.Data/Execute', { env, find: { collection: 'orders' }, readLevel: 'STALE' }],
    ['/web', { env, action: 'database.queryDocument', collectionName: 'orders', access_token: key }],
  ];
  /** Returns when the request is in the node's socket, which the kernel accepts for a paused process. */
  async function begin([route, body]) {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${key}` };
    const request = http.request(paused + route, { method: 'POST', headers, agent: false }).end(JSON.stringify(body));
    const text = once(request, 'response').then(async ([response]) => String(Buffer.concat(await response.toArray())));
    await once(request, 'finish');
    return { text };
  }
  for (const query of queries) assert.match(await (await begin(query)).text, /private/);

  child.kill('SIGSTOP');
  await retry(() => manage(other, 'Cluster/CreateKey', { env }));
  await manage(other, 'Cluster/DeleteKey', { secretId });
  const waiting = await Promise.all(queries.map(begin));
  child.kill('SIGCONT');
  for (const { text } of waiting) assert.match(await text, /unauthenticated|unavailable|INVALID|SERVER_TIMEOUT/);
});
