'use strict';
// Gives each test file an environment of its own on the shared cluster, and launches phones against it.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { OPEN_COMMANDS } = require('../../lib/open');
const { BINARY, jsonLines, succeed } = require('../../lib/processes');
const { retry } = require('../../lib/wait');
const { DIST, cleanups, createPhone, fails, load, same, watching } = require('./client-phone');

const devFile = process.env.YUNBASE_DEV_JSON;
if (!devFile) throw new Error('set YUNBASE_DEV_JSON to the dev.json of a running cluster');
/** @type {string[]} */
const urls = JSON.parse(fs.readFileSync(devFile, 'utf8')).http;
const devFolder = path.dirname(path.resolve(devFile));

let names = 0;
const newName = () => `c${Date.now().toString(36)}${process.pid.toString(36)}-${++names}`;
const env = newName();

/**
 * Runs the command line in this file's environment, and returns the JSON values that it prints.
 * @param {string[]} words
 * @returns {Promise<any[]>}
 */
async function cli(...words) {
  const options = { env: { ...process.env, YUNBASE_ENV: env } };
  return jsonLines(await succeed(BINARY, [...words, '--target', devFolder, '-o', 'jsonl'], options));
}

/** Creates an open environment, and waits until every node knows it. */
async function createEnv(name = env) {
  await cli('env', 'create', name);
  for (const words of OPEN_COMMANDS) await cli(...words, '--env', name);
  await knownEverywhere(name);
}

/** @param {string} name An environment or an alias. */
async function knownEverywhere(name) {
  const body = JSON.stringify({ action: 'auth.isUsernameRegistered', env: name, username: 'nobody' });
  for (const url of urls) {
    await retry(async () => assert.doesNotMatch(await (await fetch(`${url}/web`, { method: 'POST', body })).text(), /"code"/));
  }
}

/** Creates a collection and returns its name. New collections are private. */
async function createCollection(inEnv = env) {
  const name = newName();
  await cli('db', 'collection', 'create', name, '--env', inEnv);
  return name;
}

/** @param {Record<string, string>} sources The expression of each function's handler, by name. */
async function deploy(sources, config = {}) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-client-'));
  cleanups.push(() => fs.rmSync(folder, { recursive: true }));
  for (const [name, source] of Object.entries(sources)) {
    fs.mkdirSync(path.join(folder, name));
    fs.writeFileSync(path.join(folder, name, 'index.js'), `exports.main = ${source};`);
    fs.writeFileSync(path.join(folder, name, 'config.json'), JSON.stringify(config));
  }
  // The functions of other tests may have triggers.
  await cli('deploy', folder, ...Object.keys(sources).flatMap((name) => ['--only', name]));
}

let turn = 0;

/**
 * Starts an app as a new user, on the next node in turn. It uses `urls` in the given order.
 * @param {Parameters<typeof createPhone>[0] & {install?: Record<string, any>, init?: object}} [options]
 */
function launch({ install, init = { env }, ...options } = {}) {
  const phone = createPhone(options);
  if (install?.urls) phone.wx.setStorageSync(`yunbase:order:${install.urls.join(' ')}`, JSON.stringify(install.urls));
  phone.client.install({ url: urls[turn++ % urls.length], ...install });
  phone.wx.cloud.init(init);
  const db = phone.wx.cloud.database();
  return { ...phone, cloud: phone.wx.cloud, db, _: db.command };
}

module.exports = {
  DIST, cleanups, cli, createCollection, createEnv, createPhone, deploy, env, fails, knownEverywhere, launch, load, newName, same,
  urls, watching,
};
