'use strict';
// Projects written from lists of files, a command line that reports instead of throwing, and a tiny npm registry.

const { execFileSync } = require('node:child_process');
const { createHash } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const os = require('node:os');
const path = require('node:path');
const { BINARY, assertSuccess, run } = require('../lib/processes');

const scratch = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-deploy-')));
process.on('exit', () => fs.rmSync(scratch, { recursive: true, force: true }));

/**
 * Writes files, objects as JSON, and returns their folder.
 * @param {Record<string, unknown>} files
 * @param {string} [folder]
 */
function write(files, folder = fs.mkdtempSync(path.join(scratch, 'p-'))) {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
    fs.writeFileSync(path.join(folder, name), typeof content === 'string' ? content : JSON.stringify(content));
  }
  return folder;
}

/**
 * Creates an environment, so that a test can use any name and rule, and returns the command line for it.
 * @param {Record<string, string>} [variables] Added to the environment variables of each command.
 */
async function newEnvironment(variables = {}) {
  const env = `d${process.pid.toString(36)}${Date.now().toString(36)}`;
  const target = path.dirname(path.resolve(process.env.YUNBASE_DEV_JSON ?? ''));
  const options = { env: { ...process.env, YUNBASE_ENV: env, ...variables } };
  /** @param {string[]} words */
  const attempt = (...words) => run(BINARY, [...words, '--target', target, '-o', 'json'], options);
  /** @param {string[]} words A command that must succeed. */
  const ok = async (...words) => {
    const { stdout, stderr } = assertSuccess(await attempt(...words), words);
    return { value: /** @type {unknown} */ (JSON.parse(stdout)), stderr };
  };
  /** @param {string} name */
  const invoke = async (name) => (await ok('fn', 'invoke', name)).value;
  await ok('env', 'create', env);
  return { env, run: attempt, ok, invoke };
}

/** Starts a registry whose packages export their version and those of their dependencies. */
async function startRegistry() {
  /** @type {Map<string, Buffer>} */
  const tarballs = new Map();
  /** @type {Map<string, Record<string, object>>} */
  const packages = new Map();
  /** @type {string[]} */
  const requests = [];
  const server = http.createServer((request, response) => {
    const asked = decodeURIComponent(request.url ?? '').slice(1);
    requests.push(asked);
    const versions = packages.get(asked);
    const described = versions && JSON.stringify({ name: asked, versions, 'dist-tags': { latest: Object.keys(versions).at(-1) } });
    const body = described ?? tarballs.get(asked);
    response.writeHead(body ? 200 : 404, { 'cache-control': 'no-store' }).end(body);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const url = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}/`;

  /**
   * @param {{name: string, version: string, dependencies?: Record<string, string>}} manifest
   * @param {Record<string, string>} [files]
   */
  function publish(manifest, files = {}) {
    const { name, version, dependencies = {} } = manifest;
    const parts = [`'${name}@${version}'`, ...Object.keys(dependencies).map((other) => `require('${other}')`)];
    const folder = write({});
    write({ 'package.json': manifest, 'index.js': `module.exports = [${parts.join()}].join(' ')`, ...files }, path.join(folder, 'package'));
    const tarball = execFileSync('tar', ['-cz', '-C', folder, 'package']);
    const file = `${name}/-/${path.basename(name)}-${version}.tgz`;
    const integrity = `sha512-${createHash('sha512').update(tarball).digest('base64')}`;
    tarballs.set(file, tarball);
    packages.set(name, { ...packages.get(name), [version]: { ...manifest, dist: { tarball: url + file, integrity } } });
    return { file, integrity };
  }
  return { url, requests, publish };
}

module.exports = { newEnvironment, startRegistry, write };
