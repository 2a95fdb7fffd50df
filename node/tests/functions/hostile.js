'use strict';
// Functions that are meant to bring the service down, and a harmless neighbour of theirs.

const { deploy, newFunction } = require('./harness');

const TIMEOUT_S = 1;
const MEMORY_MIB = 128;

const TIME = 'FUNCTION_TIME_LIMIT_EXCEEDED';
/** A shared worker has more memory than a busy machine fills within the time limit. */
const MEMORY = `FUNCTION_MEMORY_LIMIT_EXCEEDED${process.env.YUNBASE_TEST_SHARED ? ` ${TIME}` : ''}`;
const OF_MEMORY = process.env.YUNBASE_TEST_SHARED ? /memory|time/ : /memory/;
const FAILED = 'FUNCTION_INVOCATION_FAILED';
/** Time to come to another limit first. */
const SLOW = { timeout: 10 };

/** In the command line of every process of the bomb, so that whatever is left of it can be found. */
const BOMB = `bomb-${process.pid}`;
/** Processes of the bomb at most, in case nothing else bounds them: this is the machine of whoever runs the test. */
const BOMB_PROCESSES = 40;

// name, codes and words of the failure (none: it is no failure), source, settings
const functions = {
  'never returns': [TIME, /time/, 'exports.main = () => { for (;;); }'],
  'never answers': [TIME, /time/, 'exports.main = () => new Promise((resolve) => setInterval(() => {}, 1000))'],
  'allocates objects without end': [MEMORY, OF_MEMORY, 'exports.main = () => { const all = []; for (;;) all.push({ n: all.length, text: `${all.length}` }) }', SLOW],
  'allocates bytes without end': [MEMORY, OF_MEMORY, 'exports.main = () => { const all = []; for (;;) all.push(Buffer.alloc(1 << 20, 1)) }', SLOW],
  'prints without end': [TIME, /time/, 'exports.main = () => { for (;;) console.log("x".repeat(1000)) }'],
  'returns 100 MB': [FAILED, /result/, 'exports.main = async () => "x".repeat(1e8)', { ...SLOW, memorySize: 1024 }],
  'returns a circle': [FAILED, /result|circular/i, 'exports.main = async () => { const a = {}; a.a = a; return a }'],
  'throws a text': [FAILED, /just a text/, 'exports.main = async () => { throw "just a text" }'],
  'throws nothing': [FAILED, /undefined|null|nothing/, 'exports.main = async () => { throw undefined }'],
  // It is said in the log, and the call goes on.
  'rejects where nobody waits': [null, null, 'exports.main = async () => { Promise.reject(new Error("on the side")); await new Promise((resolve) => setTimeout(resolve, 50)); return "well" }'],
  'ends its process': [FAILED, /ended|exit/, 'exports.main = async () => process.exit()'],
  'kills its process': [FAILED, /ended|exit|signal/i, 'exports.main = async () => { process.kill(process.pid, "SIGKILL"); await new Promise(() => {}) }'],
  'closes its standard input': [FAILED, /ended|exit/, 'exports.main = async () => { require("fs").closeSync(0); return "well" }'],
  'closes all that is open': [FAILED, /ended|exit/, 'exports.main = async () => { for (let fd = 0; fd < 64; fd++) try { require("fs").closeSync(fd) } catch {} }'],
  // Whichever comes first: they all live on the memory of one.
  'starts processes without end': [`${TIME} ${MEMORY}`, /time|memory/, `exports.main = () => {
    const { spawn } = require('child_process')
    for (let n = 0; n < ${BOMB_PROCESSES}; n++) {
      try { spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)', '${BOMB}'], { detached: true, stdio: 'ignore' }).on('error', () => {}) } catch {}
    }
    return new Promise(() => setInterval(() => {}, 1000))
  }`],
};

const names = Object.fromEntries(Object.keys(functions).map((title) => [title, newFunction()]));
const neighbour = newFunction();

function deployHostile() {
  const hostile = Object.entries(functions).map(([title, [, , source, settings]]) => (
    [names[title], { source, timeout: TIMEOUT_S, memorySize: MEMORY_MIB, ...settings }]));
  deploy({ ...Object.fromEntries(hostile), [neighbour]: 'exports.main = async (event) => event' });
}

module.exports = { BOMB, TIMEOUT_S, deployHostile, functions, names, neighbour };
