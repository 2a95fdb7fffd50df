'use strict';
// The node under test, and the real ids and credentials of what the steps have created.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, succeed } = require('../../lib/programs');
const { jsonLines } = require('../../lib/processes');
const { Site, stop } = require('../../lib/operator');
const { startStandIn } = require('../../wechat/stand-in');
const { EDITOR, NAMES, REFUSED } = require('./model');

const PORT = 23000;
const PATIENCE_MS = 60_000;
/** Opening a repository hashes its password, so it is polled slowly. */
const REPOSITORY_POLL_MS = 700;
const FOLDER = path.join(scratch, String(PORT));
/** As on a machine whose hardware clock is on Beijing time. */
const CLOCK_ERROR_MS = 8 * 3_600_000;
const APP = { appid: 'wx0000000000000008', secret: 'test-only-app-secret' };

class System extends Site {
  repository = path.join(FOLDER, 'repository');
  image = path.join(FOLDER, 'image');
  /** By the id of the step. @type {Record<string, any>} */
  created = {};
  /** @type {Record<string, string>} */
  uids = {};
  /** @type {Awaited<ReturnType<typeof startStandIn>> | undefined} */
  #wechat;

  constructor() {
    super(PORT, { groups: NAMES.group.length, public_url: `http://127.0.0.1:${PORT + 10}` });
    this.variables.YUNBASE_BACKUP_REPO = this.repository;
  }

  async start() {
    await this.bootstrap({ bootstrap_env: '' });
    await this.rpc('Operators/AddOperator', { name: EDITOR, password: 'test-only-password-1', roles: [{ role: 'editor' }] });
  }

  async wechat() {
    return (this.#wechat ??= await startStandIn({ apps: { [APP.appid]: APP.secret } }));
  }

  /** Restarts the node with a wrong clock for the time of `work`. @param {() => Promise<unknown>} work */
  async withClockAhead(work) {
    const [node, library] = [this.nodes[0], await succeed('faketime', ['-m', 'now', 'printenv', 'LD_PRELOAD'])];
    await stop(node);
    await this.restart(node, { LD_PRELOAD: library.trim(), FAKETIME: `+${CLOCK_ERROR_MS / 1000}`, FAKETIME_DONT_FAKE_MONOTONIC: '1' });
    await work();
    await stop(node);
    await this.restart(node);
  }

  async remove() {
    this.#wechat?.close();
    await this.nodes[0]?.server.kill();
    fs.rmSync(FOLDER, { recursive: true, force: true });
  }

  /** Replaces a folder while the node is stopped. @param {string} from @param {string} to */
  async copyOffline(from, to) {
    await stop(this.nodes[0]);
    fs.rmSync(to, { recursive: true, force: true });
    await succeed('cp', ['--archive', '--sparse=always', from, to]);
    await this.restart(this.nodes[0]);
  }

  /**
   * Sends JSON. An error has the HTTP status in `status`.
   * @param {string} route
   * @param {object} [body] Without it, the request is a GET.
   * @param {string} [token]
   * @returns {Promise<any>}
   */
  async request(route, body, token) {
    const response = await fetch(this.url + route, {
      method: body ? 'POST' : 'GET',
      headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const { status } = response;
    if (!response.ok) throw Object.assign(new Error(`${route} returned ${status}: ${await response.text()}`), { status });
    return response.json();
  }

  /** @param {string} method @param {object} [body] */
  rpc(method, body = {}, { secretId, secretKey } = this) {
    return this.request(`/yunbase.v1.${method}`, body, `${secretId}.${secretKey}`);
  }

  /** Runs a database operation as an administrator. @param {string} env @param {object} operation */
  async execute(env, operation) {
    const response = await this.rpc('Data/Execute', { env, ...operation });
    assert.ok(!response.failure, `${JSON.stringify(operation)} in ${env}: ${response.failure?.message}`);
    return response;
  }

  /** @param {string} env @param {string} route @param {object} [body] */
  auth(env, route, body = {}) {
    return this.request(`/auth/v1/${route}?client_id=${env}`, body);
  }

  /** Reads or adds documents as an end user. @param {number} token @param {string} collection @param {object} [body] */
  asUser(token, collection, body) {
    const route = `/v1/database/instances/(default)/databases/(default)/collections/${collection}/documents`;
    return this.request(body ? route : `${route}?limit=1000`, body, this.created[token].access_token);
  }

  /** @param {string} env @param {string} file @param {number} value */
  putFile(env, file, value) {
    return this.rpc('Storage/Put', { env, file: { path: file }, content: btoa(String(value)) });
  }

  /**
   * Runs `yunbase backup`, and returns its rows. It waits for the locks of a schedule's full backup and prune.
   * An error has the exit code in `exit`.
   * @param {string[]} words
   * @returns {Promise<any[]>}
   */
  async backup(...words) {
    for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(REPOSITORY_POLL_MS)) {
      const { status, stdout, stderr } = await this.attempt(['backup', ...words]);
      if (status === 5 && stderr.includes('locked') && Date.now() < deadline) continue;
      if (status !== 0) throw Object.assign(new Error(`backup ${words.join(' ')} exited with ${status}: ${stderr}`), { exit: status });
      return jsonLines(stdout);
    }
  }

  /** Writes a file that the model ignores, and pauses. A schedule stores an idle environment less often. @param {string} env */
  async tick(env) {
    await this.putFile(env, 'tick', Date.now());
    await sleep(REPOSITORY_POLL_MS);
  }

  /**
   * Waits until the schedule has stored the present, and returns a moment that holds it.
   * @param {string} env
   * @param {number | string} [aheadMs] The error of the node's clock.
   */
  async archived(env, aheadMs = 0) {
    const clock = () => Date.now() + Number(aheadMs);
    const now = clock();
    while (clock() < now + PATIENCE_MS) {
      await this.tick(env);
      /** @type {{backups?: {env: string, untilMs: number}[]}} */
      const { backups = [] } = await this.rpc('Backups/ListBackups');
      const found = backups.findLast((backup) => backup.env === env && backup.untilMs > now && backup.untilMs <= clock());
      if (found) return new Date(Number(found.untilMs)).toISOString();
    }
    return assert.fail(`the schedule does not store ${env}: ${JSON.stringify(await this.rpc('Backups/GetBackupSchedule'))}`);
  }
}

/** For `catch`: a refusal is a result, and any other error is a failure. @param {any} error */
function refusal(error) {
  if ([400, 401, 403, 404].includes(error.status)) return REFUSED;
  throw error;
}

/** The claims of an access token. @param {{access_token: string}} credentials */
const claims = (credentials) => JSON.parse(Buffer.from(credentials.access_token.split('.')[1], 'base64url').toString());

/** @param {any[]} backups @param {string} at @returns {string[]} */
const timelinesAt = (backups, at) => [...new Set(backups.filter((backup) => backup.from <= at && at <= backup.until).map(({ timeline }) => timeline))];

exports.APP = APP;
exports.CLOCK_ERROR_MS = CLOCK_ERROR_MS;
exports.System = System;
exports.claims = claims;
exports.refusal = refusal;
exports.timelinesAt = timelinesAt;
