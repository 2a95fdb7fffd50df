// A project, its environment at the vendor's stand-in, and a new environment on a node, for the tests of `migrate --pull`.
'use strict';

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { text } = require('node:stream/consumers');
const { BINARY, jsonLines, succeedSync } = require('../../lib/processes');
const { startVendor } = require('./vendor');

const PORT = Number(process.env.YUNBASE_TEST_PORT || 17600) + 1700;
const URL = `http://127.0.0.1:${PORT}`;
const scratch = mkdtempSync(path.join(os.tmpdir(), 'yunbase-pull-'));
const cluster = path.join(scratch, 'cluster');
let environments = 0;

/** @param {string[]} words @param {string} [input] */
const yunbase = (words, input) => succeedSync(BINARY, words, { cwd: scratch, input });

const startNode = () => yunbase(['dev', '--dir', cluster, '--port', String(PORT), '--ephemeral', '--detach']);

function stopNode() {
  yunbase(['dev', 'stop', '--dir', cluster]);
  rmSync(scratch, { recursive: true, force: true });
}

class Shop {
  project = mkdtempSync(path.join(scratch, 'project-'));
  env = '';

  /** @param {import('./vendor').Vendor} vendor */
  constructor(vendor) { this.vendor = vendor; }

  /** @param {import('node:test').TestContext} t @param {Record<string, string>} files */
  static async open(t, files = {}) {
    const shop = new Shop(await startVendor());
    t.after(() => shop.vendor.close());
    shop.useNewEnvironment();
    const config = JSON.stringify({ appid: shop.vendor.appid, miniprogramRoot: 'app/', cloudfunctionRoot: 'functions/' });
    const all = { 'project.config.json': config, 'app/app.json': '{}', 'app/app.js': 'App({});\n', ...files };
    for (const [name, content] of Object.entries(all)) shop.write(name, content);
    return shop;
  }

  useNewEnvironment() {
    this.env = `new${++environments}`;
    yunbase(['env', 'create', this.env, '--target', cluster]);
  }

  /** @param {string} name @param {string} content */
  write(name, content) {
    mkdirSync(path.dirname(path.join(this.project, name)), { recursive: true });
    writeFileSync(path.join(this.project, name), content);
  }

  /** The content of every file of the project, by path. */
  contents() {
    const files = readdirSync(this.project, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = files.map((entry) => path.join(entry.parentPath, entry.name));
    return Object.fromEntries(paths.map((file) => [path.relative(this.project, file), readFileSync(file, 'latin1')]));
  }

  get declared() { return JSON.parse(readFileSync(path.join(this.project, 'yunbase.json'), 'utf8')); }

  set declared(value) { this.write('yunbase.json', JSON.stringify(value, null, 2)); }

  /** @param {string[]} words @param {string} [input] */
  run(words, input) { return yunbase([...words, '--target', cluster, '--env', this.env], input); }

  /** @param {string[]} words */
  json(...words) { return JSON.parse(this.run([...words, '-o', 'json'])); }

  /** The documents of a collection, by id. @param {string} collection */
  documents(collection) {
    return byId(jsonLines(this.run(['db', 'export', collection])));
  }

  /** The content of the environment's files, by path. */
  files() {
    const folder = mkdtempSync(path.join(scratch, 'files-'));
    this.run(['storage', 'cp', '-r', ':', folder]);
    const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = files.map((entry) => path.relative(folder, path.join(entry.parentPath, entry.name)));
    return Object.fromEntries(paths.filter((file) => !file.startsWith('.yunbase/')).map((file) => [file, readFileSync(path.join(folder, file), 'utf8')]));
  }

  /** Starts a pull. The stand-in runs in this process, so the command must not be awaited synchronously. */
  start({ flags = ['-o', 'json'], target = URL, secret = this.vendor.secret, locale = 'C' } = {}) {
    const { secretId, secretKey } = JSON.parse(readFileSync(path.join(cluster, 'dev.json'), 'utf8'));
    const child = spawn(BINARY, [
      'migrate', this.project, '--url', URL, '--target', target, '--env', this.env,
      '--pull', this.vendor.env, '--secret-file', '-', '--base-url', this.vendor.url, ...flags,
    ], { env: { ...process.env, LC_ALL: locale, LANGUAGE: '', YUNBASE_SECRET_ID: secretId, YUNBASE_SECRET_KEY: secretKey } });
    child.stdin.end(`${secret}\r\n`);
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
    return { child, ended: ended.then(([stdout, stderr, [status, signal]]) => ({ stdout, stderr, status, signal })) };
  }

  /** Pulls, and returns the counts and the findings of the pull by subject. @param {{status?: number, flags?: string[]}} options */
  async pull({ status = 0, flags = [] } = {}) {
    const result = await this.start({ flags: ['-o', 'json', ...flags] }).ended;
    assert.equal(result.status, status, result.stderr + result.stdout);
    const { pulled, findings, configure } = JSON.parse(result.stdout);
    /** @type {Record<string, string>} */
    const found = {};
    for (const { kind, file, message } of findings) if (kind === 'pull') found[file] = `${found[file] ?? ''}${message}\n`;
    return { ...pulled, found, steps: configure.map((/** @type {{topic: string}} */ step) => step.topic), printed: result.stdout + result.stderr };
  }
}

/** @type {(documents: {_id: string}[]) => object} */
const byId = (documents) => Object.fromEntries(documents.map((document) => [document._id, document]));

module.exports = { PORT, Shop, URL, byId, startNode, stopNode };
