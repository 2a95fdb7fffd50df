'use strict';
// Each alert is sent once while nodes fail: the sender, the leader, and the quorum.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { Cluster } = require('../lib/cluster');
const { start } = require('../lib/programs');
const { Webhooks } = require('./webhooks');

const PORT = 22100;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`, { alert_delay_s: 2 });
const hooks = new Webhooks(PORT);

const node = (id) => cluster.nodes[id - 1];
const statuses = (kind, id = null) => hooks.alerts(kind).filter((alert) => alert.node === id).map(({ status }) => status);
const launch = (id) => void (node(id).server = start(BINARY, ['serve', '--config', node(id).config]));

async function rpc(id, method) {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${cluster.secretId}.${cluster.secretKey}` };
  return (await fetch(`http://127.0.0.1:${node(id).http}/yunbase.v1.Alerts/${method}`, { method: 'POST', body: '{}', headers })).json();
}

/** Waits until a node has saved that an alert was delivered. A crash before that may repeat the message. */
const saved = (id, alert) => until(() => {
  const file = fs.readFileSync(path.join(node(id).data, 'alerts'), 'utf8');
  return 'ops' in JSON.parse(file.slice(file.indexOf('\n'))).entries[alert].notified;
});

before(async () => {
  await hooks.listen();
  await cluster.bootstrap();
  await cluster.cli('alert', 'set', 'ops', '--url', hooks.urls.json);
  await cluster.grow();
});

test('`status` has the jobs of all nodes, and the sender reports the job of another', async () => {
  await node(3).server.kill();
  await cluster.restart(node(3), { YUNBASE_TEST_PANIC_JOB: 'purge' });
  await saved(2, 'job_failing/3//purge');
  await retry(async () => {
    const { nodes } = JSON.parse(await cluster.cli('status', '-o', 'json'));
    assert.deepEqual(nodes.map(({ jobs }) => jobs.filter(({ failures }) => failures).map(({ name }) => name)), [[], [], ['purge']]);
  });
});

test('the next sender reports the loss of the first, and repeats nothing', async () => {
  await retry(async () => assert.equal((await rpc(2, 'ListAlerts')).sender, 1));
  await node(1).server.kill();
  await saved(2, 'node_lost/1//');
  assert.deepEqual([statuses('node_lost', 1), statuses('job_failing', 3)], [['firing'], ['firing']]);
});

test('a survivor that starts without a quorum reports its loss, but not again after another restart', async () => {
  await Promise.all([2, 3].map((id) => node(id).server.kill()));
  launch(2);
  await saved(2, 'quorum_lost/0//');
  assert.match(hooks.alerts('quorum_lost')[0].description, /node 2 cannot reach .* nodes: 1, 3\.$/);
  await node(2).server.kill();
  launch(2);
  await retry(async () => assert.equal((await rpc(2, 'ListAlerts')).sender, 2));
  assert.deepEqual((await rpc(2, 'ListAlerts')).alerts[0].notified, ['ops']);
  assert.equal((await rpc(2, 'ListAlertReceivers')).receivers[0].name, 'ops');
  assert.deepEqual(statuses('job_failing', 3), ['firing']);
});

test('each alert ends once when the nodes return', async () => {
  [1, 3].forEach(launch);
  await retry(() => {
    for (const alert of [['quorum_lost'], ['node_lost', 1], ['job_failing', 3]]) assert.deepEqual(statuses(...alert), ['firing', 'resolved'], alert[0]);
  });
});
