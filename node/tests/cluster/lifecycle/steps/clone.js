'use strict';
// A step that runs a copy of the node's disk beside the node, so that two histories reach one repository.

const assert = require('node:assert/strict');
const { start } = require('../../../lib/programs');
const { retry } = require('../../../lib/wait');
const { expect } = require('../compare');
const { NAMES } = require('../model');
const { System, timelinesAt } = require('../system');

/** Runs a clone until its schedule has stored a write of its own. @param {System} system @param {string} env */
async function runClone(system, env) {
  const [{ config, data, http, peer, s3 }] = system.nodes;
  const folder = `${data}-clone`;
  // Two full backups that run at the same time cannot see each other, and would share a timeline.
  await system.archived(env);
  await system.copyOffline(data, folder);
  const addresses = Object.entries({ http, peer, s3 }).map(([name, port]) => `--${name}-address=127.0.0.1:${port + 10}`);
  const server = start(system.binary, ['serve', '--config', config, '--data-dir', folder, ...addresses]);
  /** @type {System} */
  const clone = Object.assign(Object.create(System.prototype), system, { url: `http://127.0.0.1:${http + 10}` });
  try {
    await retry(() => clone.putFile(env, NAMES.file[0], 0));
    const written = new Date().toISOString();
    let at = '';
    await retry(async () => {
      for (const node of [system, clone]) await node.tick(env);
      const backups = (await system.backup('list', '--env', env)).filter((backup) => backup.until > written);
      const isShared = (/** @type {string} */ moment) => timelinesAt(backups, moment).length > 1;
      at = backups.map((backup) => backup.until).find(isShared);
      assert.ok(at, `the node and its clone do not have a timeline each: ${JSON.stringify(backups)}`);
    });
    return at;
  } finally {
    await server.kill();
  }
}

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  runClone: {
    weight: 2,
    takes: ['env'],
    when: (model, { env }) => model.disk.isScheduled && model.live[env],
    async run(system, { env }) {
      const at = await runClone(system, env);
      const later = await system.archived(env);
      const backups = await system.backup('list', '--env', env);
      const { status, stderr } = await system.attempt(['backup', 'restore', '--env', env, '--at', at, '--yes']);
      expect('exit code', `a restore of ${env} that has a choice`, status, 6);
      expect('unlisted timelines', env, timelinesAt(backups, at).filter((id) => !stderr.includes(id)), []);
      return { [env]: at, timeline: timelinesAt(backups, later)[0] };
    },
    apply(model, { id, env }) {
      model.backUp(env, id);
      model.wasCloned = true;
    },
  },
};

module.exports = KINDS;
