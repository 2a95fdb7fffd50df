'use strict';
// A node that has confirmed the end of some access refuses the very next request, whether it leads or follows.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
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

/** On each node, `grant` returns a request that works, and the call that must make it fail with `status`. */
async function assertEndsAtOnce(status, rounds, grant) {
  for (const [index, node] of site.urls().entries()) {
    for (let round = 0; round < rounds; round++) {
      const { request, revoke } = await grant(node, `name${index}${round}`);
      await succeed(...request);
      await manage(node, ...revoke);
      const reply = await send(...request);
      assert.equal(reply.status, status, `${node}: ${reply.text}`);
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
    { request: [`${node}/v1/functions/${name}?env=${env}`, ROOT, {}], revoke: ['Functions/Delete', { env, name }] }));
});
