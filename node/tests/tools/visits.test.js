'use strict';
// The last visit of each user and the active users of each day.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { cli, createEnv, env, launch, newName, urls } = require('../clients/mini-program/client-harness');
const { addOperator, post } = require('./operators');

const DAY_MS = 86400000;
const ZONE_MS = 8 * 3600000;
const dayOf = (ms) => new Date(ms + ZONE_MS).toISOString().slice(0, 10);
const today = async (...flags) => (await cli('user', 'activity', '--days', '1', ...flags)).map((day) => [day.active, day.new])[0];
let developer;

async function auth(route, request) {
  const { status, body } = await post(`/auth/v1/${route}?client_id=${env}`, request);
  assert.equal(status, 200, JSON.stringify(body));
  return body;
}

async function createUser(username) {
  const [{ password }] = await cli('user', 'create', username);
  return { username, password };
}

const lastVisit = async (uid) => (await developer.call('Visits/GetLastVisits', { env, uids: [uid] })).visits[0]?.atMs;

before(async () => {
  // The counts would start again at midnight.
  const leftMs = DAY_MS - ((Date.now() + ZONE_MS) % DAY_MS);
  if (leftMs < 60000) await sleep(leftMs + 1000);
  await createEnv();
  developer = await addOperator(`developer@${env}`);
});

test('a sign-in and a renewal are visits, and a user counts once a day', async () => {
  const alice = await createUser('alice');
  const listed = async () => (await cli('user', 'list', '--username', 'alice'))[0].lastVisit;
  assert.equal((await post(`/auth/v1/signin?client_id=${env}`, { ...alice, password: 'wrong-one-1' })).status, 400);
  assert.deepEqual([await listed(), await today()], ['', [0, 0]]);

  const startMs = Date.now();
  const { sub, refresh_token } = await auth('signin', alice);
  const first = await lastVisit(sub);
  assert.ok(startMs <= first && first <= Date.now());
  assert.ok(Math.abs(Date.parse(await listed()) - first) < 1000);
  await auth('token', { grant_type: 'refresh_token', refresh_token });
  assert.ok(await lastVisit(sub) > first);
  assert.deepEqual(await today(), [1, 1]);
});

test('concurrent sign-ins on all nodes count each user once', async () => {
  const [active] = await today();
  const users = await Promise.all(['bruno', 'carol'].map(createUser));
  await Promise.all(users.flatMap((user) => urls.map(() => auth('signin', user))));
  assert.deepEqual(await today(), [active + 2, active + 2]);
});

test('a Mini Program user counts without traceUser, in that environment only', async () => {
  const other = newName();
  await createEnv(other);
  const earlier = await today();
  await assert.rejects(launch({ init: { env: other } }).db.collection('absent').get(), { errCode: -502005 });
  assert.deepEqual([await today('--env', other), await today()], [[1, 1], earlier]);
});

test('days without visits are listed, oldest first, up to 400', async () => {
  const days = await cli('user', 'activity');
  assert.deepEqual(days.map(({ day }) => day), Array.from({ length: 30 }, (_, at) => dayOf(Date.now() - (29 - at) * DAY_MS)));
  assert.ok(days.slice(0, -1).every((day) => day.active === 0 && day.new === 0));
  assert.equal((await developer.call('Visits/ListActiveUsers', { env, days: 400 })).days.length, 400);
  await assert.rejects(developer.call('Visits/ListActiveUsers', { env, days: 401 }), { code: 'invalid_argument' });
  await assert.rejects(developer.call('Visits/GetLastVisits', { env, uids: Array(1001).fill('a') }), { code: 'invalid_argument' });
});

test('deleting a user removes the last visit and keeps the counts', async () => {
  const { sub } = await auth('signin', await createUser('david'));
  const counts = await today();
  assert.ok(await lastVisit(sub));
  await cli('user', 'delete', 'david');
  assert.deepEqual([await lastVisit(sub), await today()], [undefined, counts]);
});

test('a viewer, and a developer of another environment, are refused', async () => {
  const other = newName();
  await createEnv(other);
  for (const role of [`viewer@${env}`, `developer@${other}`]) {
    const operator = await addOperator(role);
    for (const method of ['GetLastVisits', 'ListActiveUsers']) {
      await assert.rejects(operator.call(`Visits/${method}`, { env }), { code: 'permission_denied' }, `${role} ${method}`);
    }
  }
});
