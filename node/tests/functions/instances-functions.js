'use strict';
// The functions of instances.test.js, as `{name: {source, files, ...what config.json says}}`.

/** @typedef {{files?: Record<string, string>, [setting: string]: unknown}} Config */
/** @typedef {Config & {source: string}} Definition */

/** Every function has this file. `meet` returns once `count` calls have reached it, so those calls certainly overlap. */
const KIT = `const marks = () => require('wx-server-sdk').database().collection('marks');
const instance = Math.random();
let calls = 0;
exports.pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
exports.mark = (tag) => marks().add({ data: { tag } });
exports.count = async (tag) => (await marks().where({ tag }).count()).total;
exports.meet = async ({ tag, count }) => {
  if (tag === undefined) return;
  await exports.mark(tag);
  while (await exports.count(tag) < count) await exports.pause(100);
};
exports.handler = (body) => async (event) => ({ worker: performance.timeOrigin, instance, calls: ++calls, value: await body(event) });`;

/** Loading the SDK takes most of a new worker's time, so only the functions that use it get this. */
const withSdk = (settings = '') => `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV, ${settings} });`;

/**
 * A function that evaluates `top` once, and `body` for each call.
 * @type {(top: string, body?: string, config?: Config) => Definition}
 */
const define = (top, body = '', config = {}) => ({
  timeout: 60,
  ...config,
  files: { 'kit.js': KIT, ...config.files },
  source: `${/\b(cloud|mark|meet)\b/.test(body) && !top.includes('cloud.init') ? withSdk() : ''}
const fs = require('fs');
const { count, handler, mark, meet, pause } = require('./kit');
${top}
exports.main = handler(async (event) => { ${body} });`,
});

/** @type {(text: string) => Definition} */
const stateful = (name) => define('const store = require("store"); let variable;', `
  const { me } = event;
  variable = store.value = global.declared = undeclared = process.env.WHO = me;
  fs.writeFileSync('/tmp/same.txt', me);
  await fs.promises.mkdir('/tmp/' + me);
  process.chdir('/tmp/' + me);
  fs.writeFileSync('relative.txt', me);
  await meet(event);
  return {
    openid: cloud.getWXContext().OPENID, variable, store: store.value, declared: global.declared, undeclared, env: process.env.WHO,
    tmp: await fs.promises.readFile('/tmp/same.txt', 'utf8'), relative: fs.readFileSync('relative.txt', 'utf8'), cwd: process.cwd(),
    listing: fs.readdirSync('/tmp'), configured: process.env.NAME,
  };`, { envVariables: { NAME: name }, files: { 'node_modules/store/index.js': 'exports.value = undefined;' } });

/** @type {(throwOnNotFound: boolean) => Definition} */
const initializing = (throwOnNotFound) => define(withSdk(`throwOnNotFound: ${throwOnNotFound}`), `
  await meet(event);
  return cloud.database().collection('marks').doc('missing').get().then(() => 'returned', () => 'threw');`);

/** @type {(text: string) => Definition} */
const throwing = (top) => define(`const sdk = require('@cloudbase/node-sdk'); const app = sdk.init(); ${top}`, `
  await meet(event);
  const attempts = [app.deleteFile({ fileList: [] }), app.callFunction({ name: 'missing' })];
  return Promise.all(attempts.map((attempt) => attempt.then(() => 'returned', () => 'threw')));`);

/** @type {(text: string) => Definition} */
const dating = (top) => define(top, `
  const dates = cloud.database().collection('marks');
  const { _id } = await dates.add({ data: { at: new Date('2020-03-04T00:00:00Z') } });
  await meet(event);
  const { at } = (await dates.doc(_id).get()).data;
  return [at instanceof Date, at.Format?.() ?? null];`);

const SETTINGS = 'return [new Date(0).getTimezoneOffset(), process.env.NODE_TLS_REJECT_UNAUTHORIZED ?? null];';

/** @type {(text: string) => Definition} */
const reading = (text) => define('', `
  const files = ['/var/user/own.txt', 'own.txt', __dirname + '/own.txt'];
  const written = await fs.promises.writeFile('/var/user/new.txt', '').catch((error) => error.code);
  return [process.cwd(), __dirname, written, require('/var/user/own.json'), ...files.map((file) => fs.readFileSync(file, 'utf8'))];`,
{ files: { 'own.txt': text, 'own.json': JSON.stringify(text) } });

/** Reports the packages that its worker can read, and its own secret. @param {string} [label] */
const listing = (label) => define('', `
  // The working directory of the sandbox's init process is the folder of all packages.
  const ofInit = fs.existsSync('/proc/1/task') ? fs.readdirSync('/proc/1/task').map((task) => '/proc/1/task/' + task + '/cwd') : [];
  const roots = ['/packages', '/proc/1/cwd', ...ofInit].filter((root) => fs.existsSync(root + '/'));
  const labels = roots.flatMap((root) => fs.readdirSync(root).map((place) => root + '/' + place + '/label.txt')).filter((file) => fs.existsSync(file));
  return { labels: labels.map((file) => fs.readFileSync(file, 'utf8')).sort(), secret: process.env.KEY ?? null };`, { files: label ? { 'label.txt': label } : {} });

/** Calls back from an interval that no call has started, as connection pools do. */
const QUEUE = `const waiting = [];
setInterval(() => waiting.splice(0).forEach((callback) => callback()), 10).unref();
const later = (callback) => waiting.push(callback);`;
const LOST = `await meet(event);
  const lost = await new Promise((resolve) => later(() => resolve(process.env.WX_OPENID ?? null)));
  return [lost, cloud.getWXContext().OPENID];`;

/** @type {(text: string) => Record<string, string>} */
const esPackage = (source) => ({
  'node_modules/modern/package.json': JSON.stringify({ name: 'modern', type: 'module', main: 'index.js' }),
  'node_modules/modern/index.js': source,
});

/**
 * Keeps its user in a variable of a package's ES module, which the package `old` may load.
 * @type {(top: string, before: string, old?: string) => Definition}
 */
const keepingUser = (top, before, old = '') => define(top, `${before}
  state.user = cloud.getWXContext().OPENID;
  await meet(event);
  return state.user;`, { files: { ...esPackage('export const state = {};'), 'node_modules/old/index.js': old } });

/**
 * A function that does harm when asked, and a harmless one. No other function has their allowed hosts, so they have their own worker.
 * @param {string} name
 * @param {string} harm
 * @param {Config} [config]
 */
function harmful(name, harm, config) {
  const settings = { allowedHosts: [`${name}.invalid`], ...config };
  const body = `if (event.harm) { await mark(event.harm); ${harm} }`;
  return { [name]: define('const kept = [];', body, settings), [`${name}-peer`]: define('', 'await meet(event);', settings) };
}

/** Like Bluebird, which `request-promise` uses, it leaves its error classes on `Error` for later copies of itself. */
const PROMISES = `if (!Error.__BluebirdErrorTypes__) Object.defineProperty(Error, '__BluebirdErrorTypes__', { value: { Late: class extends Error {} } });
module.exports = Error.__BluebirdErrorTypes__;`;
const promising = define('const { Late } = require("promises");', 'await meet(event); return new Late() instanceof Error;', {
  files: { 'node_modules/promises/index.js': PROMISES },
});

/** Has a package with these conditions in its `exports`. @param {Record<string, string>} conditions */
const offering = (conditions) => define('const answer = require("offering");', 'return answer;', {
  files: {
    'node_modules/offering/package.json': JSON.stringify({ exports: conditions }),
    'node_modules/offering/index.js': 'module.exports = 42;',
    'node_modules/offering/sync.mjs': 'import answer from "./index.js"; export { answer as "module.exports" };',
  },
});

/** Has a package that loads `child_process`, and uses it on request. @param {string} name */
const spawning = (name) => define(`const run = require('${name}');`, 'await meet(event); return event.run ? Number(run("echo 42")) : 42;', {
  files: { [`node_modules/${name}/index.js`]: 'module.exports = require("child_process").execSync;' },
});

const FUNCTIONS = {
  plain: define('', SETTINGS),
  marks: define('', `if (event.create) return cloud.database().createCollection('marks');
    return event.add ? mark(event.tag) : count(event.tag);`),
  'state-a': stateful('state-a'),
  'state-b': stateful('state-b'),
  'no-state': define('', 'return [typeof declared, typeof undeclared, typeof process.env.WHO, typeof process.env.NAME, process.cwd(), fs.readdirSync("/tmp")];'),
  'init-strict': initializing(true),
  'init-lenient': initializing(false),
  'code-strict': throwing(''),
  'code-lenient': throwing('sdk.setThrowOnCode(false);'),
  'date-year': dating('Date.prototype.Format = function () { return this.getUTCFullYear(); };'),
  'date-month': dating('const { prototype } = Date; prototype.Format = function () { return this.getUTCMonth() + 1; };'),
  'date-none': dating(''),
  'zone-configured': define('', SETTINGS, { envVariables: { TZ: 'Asia/Tokyo' } }),
  'zone-in-code': define('', `process.env.TZ = 'Asia/Tokyo'; ${SETTINGS}`),
  'zone-in-package': define('require("zone");', SETTINGS, { files: { 'node_modules/zone/index.js': 'process.env.TZ = "Asia/Tokyo";' } }),
  'tls-configured': define('', SETTINGS, { envVariables: { NODE_TLS_REJECT_UNAUTHORIZED: '0' } }),
  'tls-in-code': define('process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";', SETTINGS),
  'es-own': define('const { answer } = require("./own.mjs");', 'return answer;', { files: { 'own.mjs': 'export const answer = 42;' } }),
  'es-imported': define('', 'return (await import("./own.mjs")).answer;', { files: { 'own.mjs': 'export const answer = 42;' } }),
  'es-package': keepingUser('const { state } = require("modern");', ''),
  'es-in-package': keepingUser('const { loaded } = require("old");', 'const { state } = await loaded;', 'exports.loaded=(()=>{return import("modern")})();'),
  'es-evaluated': keepingUser('const { loaded } = require("old");', 'const { state } = await loaded;', 'exports.loaded = eval(\'import("modern")\');'),
  'es-late': keepingUser('', 'await meet(event); const { state } = require("modern");'),
  'es-or-commonjs': offering({ 'module-sync': './sync.mjs', default: './index.js' }),
  'es-sync-only': offering({ 'module-sync': './sync.mjs' }),
  'es-mentioned': define('require("old");', 'return 42;', {
    files: { 'node_modules/old/index.js': '/** @type {import("modern")} */ module.exports = { import(name) { return `import(${name})`; } };' },
  }),
  child: define('', 'fs.writeFileSync("/tmp/a", "42"); return Number(require("child_process").execSync("cat /tmp/a"));'),
  'child-in-package': define('const run = require("run");', 'return Number(run("echo 42"));', {
    files: { 'node_modules/run/index.js': 'module.exports = require("child_process").execSync;' },
  }),
  'child-in-address': spawning('address'),
  'child-in-nodemailer': spawning('nodemailer'),
  'promises-a': promising,
  'promises-b': promising,
  large: define('', 'return 42;', { memorySize: 1024 }),
  'files-a': reading('a'),
  'files-b': reading('b'),
  'open-a': listing('open-a'),
  'open-b': listing('open-b'),
  'secret-a': listing(),
  'secret-b': listing(),
  lost: define(QUEUE, LOST),
  'lost-concurrent': define(QUEUE, LOST, { concurrency: 8 }),
  intervals: define('setInterval(() => {}, 1000);', 'await pause(event.ms ?? 0);', { allowedHosts: ['intervals.invalid'] }),
  'intervals-peer': define('', 'await pause(event.ms);', { allowedHosts: ['intervals.invalid'] }),
  waits: define('', `if (event.hang) {
    setInterval(() => fs.writeFileSync('/tmp/ticked', ''), 10);
    setInterval(() => (fs.stat.ticks = (fs.stat.ticks ?? 0) + 1), 10);
    await new Promise(() => {});
  }
  await pause(event.ms ?? 0);
  return [fs.stat.ticks, fs.existsSync('/tmp/ticked')];`, { timeout: 2 }),
  ...harmful('loops', 'for (;;);', { timeout: 6 }),
  ...harmful('leaks', 'kept.push(Buffer.alloc(128 << 20, 1));'),
  ...harmful('exits', 'process.exit(3);'),
  ...harmful('kills', 'process.kill(process.pid, "SIGKILL"); await pause(60000);'),
};

module.exports = { FUNCTIONS, listing };
