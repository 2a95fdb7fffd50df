'use strict';
// The cluster under test, functions that are deployed to it, and whoever calls them.
//
// Functions bring their packages along, as the developer tools upload them: the installed tree of this folder holds every major
// that a function names, and each function gets a copy of what its `package.json` asks for.

const { execFile, execFileSync } = require('node:child_process');
const { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { promisify } = require('node:util');

const installed = path.resolve(process.env.YUNBASE_FUNCTIONS_DIR || __dirname);
process.env.YUNBASE_NPM_DIR = installed;
const cluster = require('../clients/js/cluster');
const { dev } = cluster;

/** Name of the installed copy of a major that is installed under an alias. */
const ALIASES = { 'wx-server-sdk 2': 'wx-server-sdk-2', 'wx-server-sdk 3': 'wx-server-sdk-3', '@cloudbase/node-sdk 2': 'node-sdk-2', '@cloudbase/node-sdk 4': 'node-sdk-4' };
/** Files that `require` never comes to, and a package of thousands that one names and none loads: without them a test deploys sooner. */
const NEVER_RUN = /\.(md|map|d\.ts|d\.mts)$|\/esm$|\/core-js-pure$|\/js-sdk\/(?!dist$|package\.json$)[^/]+$|\/js-sdk\/dist\/index\.(?!node\.cjs\.js$)/;

/** Folders of the installed tree, below `node_modules`, that `name` and what it needs are in. */
function needed(name) {
  const { packages } = JSON.parse(readFileSync(path.join(installed, 'package-lock.json'), 'utf8'));
  const found = new Set();
  // As `require` looks for them: beside the package, then ever further out.
  const find = (from, wanted) => {
    for (let folder = from; ; folder = folder.slice(0, Math.max(0, folder.lastIndexOf('/node_modules/')))) {
      const candidate = `${folder}${folder && '/'}node_modules/${wanted}`;
      if (packages[candidate]) return candidate;
      if (!folder) return undefined;
    }
  };
  const visit = (folder) => {
    if (!folder || found.has(folder)) return;
    found.add(folder);
    for (const wanted of Object.keys(packages[folder].dependencies || {})) visit(find(folder, wanted));
  };
  visit(`node_modules/${name}`);
  return [...found];
}

/** Puts the packages into a function's folder that its `package.json` names. */
function install(folder) {
  const file = path.join(folder, 'package.json');
  const { dependencies = {} } = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
  for (const [name, range] of Object.entries(dependencies)) {
    const major = range.match(/\d+/)[0];
    const copy = ALIASES[`${name} ${major}`] || name;
    for (const from of needed(copy)) {
      const to = from === `node_modules/${copy}` || from.startsWith(`node_modules/${copy}/`)
        ? `node_modules/${name}${from.slice(`node_modules/${copy}`.length)}` : from;
      const source = path.join(installed, from);
      const nested = path.join(source, 'node_modules');
      const filter = (one) => one !== nested && !NEVER_RUN.test(one);
      if (existsSync(source)) cpSync(source, path.join(folder, to), { recursive: true, filter });
    }
  }
}

/** A folder that is gone when the process ends. */
function temporary() {
  const folder = mkdtempSync(path.join(os.tmpdir(), 'yunbase-functions-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A copy of the Mini Program project with some of its functions, ready to be deployed. */
function project(names, prepare) {
  const folder = temporary();
  const source = path.join(__dirname, 'project');
  cpSync(path.join(source, 'project.config.json'), path.join(folder, 'project.config.json'));
  for (const name of names) {
    const own = path.join(folder, 'cloudfunctions', name);
    cpSync(path.join(source, 'cloudfunctions', name), own, { recursive: true });
    prepare(own);
  }
  return folder;
}

const binary = process.env.YUNBASE_BIN || 'yunbase';
const target = ['--target', path.dirname(path.resolve(process.env.YUNBASE_DEV_JSON))];

/** Runs the command line against the cluster and returns what it printed; a failure has `status` and `stderr`. */
const cli = (...words) => execFileSync(binary, [...words, ...target], { encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 28 });

/** The same, while this process goes on. */
const cliAside = (...words) => promisify(execFile)(binary, [...words, ...target]);

/** The JSON that a command prints, a value a line. */
const rows = (...words) => cli(...words, '-o', 'jsonl').split('\n').filter(Boolean).map((line) => JSON.parse(line));

/** The failure of a command that must fail. */
function refusal(...words) {
  try {
    cli(...words);
  } catch (error) {
    if (typeof error.status === 'number') return error;
    throw error;
  }
  throw new Error(`expected \`yunbase ${words.join(' ')}\` to fail`);
}

/**
 * Deploys only these functions of a folder, because those of other tests may have triggers.
 * @param {string} folder
 * @param {string[]} names
 */
const deployOnly = (folder, names) => cli('deploy', folder, ...names.flatMap((name) => ['--only', name]));

/** Deploys functions of the Mini Program project, all at once. */
const deployProject = (...names) => deployOnly(project(names, install), names);

/**
 * The same with the runtime's SDK, which is much faster. For tests that are not about packages.
 * @param {string[]} names
 */
const deployWithoutPackages = (...names) => deployOnly(project(names, (own) => rmSync(path.join(own, 'package.json'), { force: true })), names);

/** A folder with functions: `{name: source}`, or `{name: {source, ...what config.json says}}`. `dependencies` adds packages. */
function folderOf(functions) {
  const folder = temporary();
  for (const [name, given] of Object.entries(functions)) {
    const { source, dependencies, ...config } = typeof given === 'string' ? { source: given } : given;
    mkdirSync(path.join(folder, name));
    writeFileSync(path.join(folder, name, 'index.js'), source);
    writeFileSync(path.join(folder, name, 'config.json'), JSON.stringify(config));
    if (dependencies) writeFileSync(path.join(folder, name, 'package.json'), JSON.stringify({ dependencies }));
    install(path.join(folder, name));
  }
  return folder;
}

const deploy = (functions) => deployOnly(folderOf(functions), Object.keys(functions));

const run = `${Date.now().toString(36)}${process.pid.toString(36)}`.slice(-9);
let names = 0;
/** A name for a function that no other test uses. */
const newFunction = () => `f-${run}-${++names}`;

let turn = 0;
const nextNode = () => dev.http[turn++ % dev.http.length];
const administrator = `${dev.secretId}.${dev.secretKey}`;

/** Has the connection used once: `cli` blocks this process, which so learns too late that a node has closed a kept one. */
const ANEW = { connection: 'close' };

/** A call without any package: the result, or an error with the code and status of the answer. */
async function call(name, data, { token = administrator, node = nextNode(), headers } = {}) {
  const response = await fetch(`${node}/v1/functions/${name}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json', ...ANEW, ...headers },
    body: data === undefined ? undefined : JSON.stringify(data),
  });
  const text = await response.text();
  const body = text ? JSON.parse(text) : undefined;
  if (response.ok) return body;
  throw Object.assign(new Error(body.message), { code: body.code, status: response.status, requestId: body.requestId });
}

/** Runs `work` for every number below `count`, some at a time. */
async function together(count, atOnce, work) {
  let next = 0;
  const worker = async () => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: atOnce }, worker));
}

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

module.exports = {
  ...cluster, ANEW, binary, call, cli, cliAside, deploy, deployProject, deployWithoutPackages, folderOf, install, newFunction, nextNode, pause, refusal, rows, target, together,
};
