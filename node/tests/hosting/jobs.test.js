'use strict';
// The error of a periodic job's last pass.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { retry } = require('../lib/wait');
const { Cluster } = require('../lib/cluster');

const PORT = 22900;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);

/** @type {(method: string, body: object, token?: string) => Promise<any>} */
const rpc = async (method, body, token = `${cluster.secretId}.${cluster.secretKey}`) => {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
  return (await fetch(`${cluster.url}/yunbase.v1.${method}`, { method: 'POST', body: JSON.stringify(body), headers })).json();
};

test('a failed pass is shown by `status`, and does not fail its check', async () => {
  const node = await cluster.bootstrap();
  await node.server.kill();
  const file = path.join(node.data, 'retention-clock');
  fs.rmSync(file, { force: true });
  fs.mkdirSync(file);
  await cluster.restart(node);
  await retry(async () => assert.match(await cluster.cli('status', '--check'), /retention-clock: running\n +last pass: failed to save the time/));
});

test('a role in one environment does not see the error', async () => {
  for (const env of ['', cluster.env]) {
    const account = { name: `developer${env}`, password: 'correct horse battery 9' };
    await rpc('Operators/AddOperator', { ...account, roles: [{ role: 'developer', env }] });
    const { accessToken } = await rpc('Operators/SignIn', account);
    const { nodes } = await rpc('Jobs/ListJobs', {}, accessToken);
    assert.equal(JSON.stringify(nodes[0].jobs).includes('failed to save the time'), env === '', account.name);
  }
});
