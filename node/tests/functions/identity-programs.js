'use strict';
// Composes handlers from the idioms of ordinary functions. After each step a handler notes who it runs as, in every way that it can.

const { createHash } = require('node:crypto');

/** What all programs of a function share, as a real one shares it between its calls. */
const PREAMBLE = `
const [crypto, fs, http, https, stream, zlib] = ['crypto', 'fs', 'http', 'https', 'stream', 'zlib'].map((name) => require(name));
const { EventEmitter } = require('events');
const [Bluebird, Q, requestPromise, mysql] = ['bluebird', 'q', 'request-promise', 'mysql2'].map((name) => require(name));
const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const servers = require('./servers.json');
const readings = cloud.database().collection('readings');
const { ca } = servers;
const agent = new https.Agent({ keepAlive: true, maxSockets: 1, ca });
const pool = mysql.createPool({ ...servers.mysql, connectionLimit: 2 });
const ignore = () => {};
let openid;

const callbacks = [];
let redis;
function pipeline(ms, callback) {
  redis ??= require('net').connect(servers.redis).setNoDelay().on('data', (data) => data.forEach((byte) => byte === 10 && callbacks.shift()()));
  callbacks.push(callback);
  redis.write(['*2', '$5', 'sleep', '$' + String(ms).length, ms, ''].join('\\r\\n'));
}

function branch(event, name) {
  const seen = [];
  const note = (step, ...more) => {
    for (const who of [cloud.getWXContext().OPENID, openid, global.user, ...more]) seen.push({ step, who: who ?? null });
  };
  const store = () => readings.add({ data: { run: event.run, caller: event.caller, branch: name, seen } });
  return { note, store };
}`;

/**
 * The source of each step, which takes about `ms` and then calls `next`.
 * @type {Record<string, (ms: number) => string>}
 */
const STEPS = {
  timeout: (ms) => `setTimeout(next, ${ms})`,
  sleep: (ms) => `require('timers/promises').setTimeout(${ms}).then(next)`,
  poll: (ms) => `let left = 2; const poll = setInterval(() => { if (--left === 0) { clearInterval(poll); next(); } }, ${ms})`,
  immediate: () => 'setImmediate(next)',
  ticks: () => '(async () => { for (let count = 0; count < 5; count++) await new Promise(process.nextTick); })().then(next)',
  race: (ms) => `Promise.race([readings.doc('none').get().catch(ignore), new Promise((late) => setTimeout(late, ${ms + 50}))]).then(next)`,
  emitter: (ms) => `const emitter = new EventEmitter().once('done', next); setTimeout(() => emitter.emit('done'), ${ms})`,
  query: () => "readings.where({ _id: 'none' }).count().then(next)",
  nested: () => "cloud.callFunction({ name: 'who' }).then(({ result }) => { note('called function', result); next(); })",
  storage: () => "cloud.getTempFileURL({ fileList: ['cloud://none/none'] }).then(next, next)",
  file: () => 'fs.readFile(__filename, next)',
  filePromise: () => 'fs.promises.readFile(__filename).then(next)',
  pipeline: () => 'stream.pipeline(fs.createReadStream(__filename), zlib.createGzip(), new stream.PassThrough().resume(), next)',
  gzip: () => 'zlib.gzip(Buffer.alloc(1 << 20), next)',
  hash: () => "crypto.pbkdf2('a', 'b', 5000, 32, 'sha256', next)",
  webCrypto: () => "crypto.subtle.digest('SHA-256', Buffer.alloc(1 << 20)).then(next)",
  http: (ms) => `http.get(servers.http + '/slow/${ms}', (response) => response.resume().on('end', next))`,
  unread: (ms) => `http.get(servers.http + '/slow/${ms}', { agent: false }, next)`,
  https: (ms) => `https.get(servers.https + '/slow/${ms}', { ca }, (response) => response.resume().on('end', next))`,
  ownAgent: (ms) => `https.get(servers.https + '/slow/${ms}', { agent }, (response) => response.resume().on('close', next))`,
  httpsTimeout: (ms) => `const request = https.get(servers.https + '/silent', { ca, timeout: ${ms + 10} });
    request.on('timeout', () => request.destroy()).once('error', next)`,
  httpsBroken: (ms) => `https.get(servers.https + '/broken/${ms}', { ca }, (response) => response.resume().on('error', next))`,
  fetch: (ms) => `fetch(servers.http + '/slow/${ms}').then((response) => response.text()).then(next)`,
  fetchBroken: (ms) => `fetch(servers.http + '/broken/${ms}').then((response) => response.text()).catch(next)`,
  requestPromise: (ms) => `requestPromise(servers.http + '/slow/${ms}').then(next)`,
  requestPromiseBroken: (ms) => `requestPromise({ url: servers.https + '/broken/${ms}', ca, agent: https.globalAgent }).catch(next)`,
  bluebird: (ms) => `Bluebird.delay(${ms}).then(next)`,
  q: (ms) => `Q.delay(${ms}).then(next)`,
  replyInParts: (ms) => `require('net').connect(new URL(servers.http).port, new URL(servers.http).hostname).resume().on('end', next)
    .write('GET /slow/${400 + ms} HTTP/1.0\\r\\n\\r\\n')`,
  pipelined: (ms) => `pipeline(0, ignore); pipeline(${ms * 15}, next)`,
  pool: (ms) => `pool.query('SLEEP ${ms}', (error) => (error ? console.error(error) : next()))`,
  poolPromise: (ms) => `Bluebird.fromCallback((done) => pool.query('SLEEP ${ms}', done)).then(next)`,
};

/** The ways in which a handler can answer once the work that it awaits has ended. */
const ENDINGS = ['return awaited', 'awaited.then(() => callback(null, 1))', "return awaited.then(() => { throw new Error('planned'); })"];
const BRANCHES = ['main', 'first', 'second'];

/**
 * A handler with three branches, of which it awaits one or two. Each stores one document.
 * @param {number} seed
 */
function program(seed) {
  let drawn = 0;
  /** @param {number} count */
  const below = (count) => createHash('sha256').update(`${seed} ${drawn++}`).digest().readUInt32LE() % count;
  const names = Object.keys(STEPS);
  /** @param {string} name @param {number} at */
  const branch = (name, at) => {
    const steps = Array.from({ length: 1 + below(at === 0 ? 2 : 3) }, () => names[below(names.length)]);
    // Consecutive seeds leave each idiom in turn as work after the answer.
    if (name === 'first') steps.unshift(names[seed % names.length]);
    const chain = steps.reduceRight((rest, step) => `((next) => { ${STEPS[step](below(30))}; })(() => { note('${step}');\n${rest} });`, 'resolve(store());');
    return `const ${name} = () => new Promise((resolve) => { const { note, store } = branch(event, '${name}');\n${chain} });`;
  };
  const second = below(2) === 0 ? 'second(); const awaited = main()' : 'const awaited = Promise.all([main(), second()])';
  return `(event, callback) => {
openid = global.user = cloud.getWXContext().OPENID;
${BRANCHES.map(branch).join('\n')}
${second}.then(() => void first());
${ENDINGS[below(ENDINGS.length)]};
}`;
}

module.exports = { BRANCHES, PREAMBLE, STEPS, program };
