'use strict';
// Starts and stops the single node that write.js and formats.test.js talk to.

const { spawn } = require('node:child_process');
const { setTimeout: sleep } = require('node:timers/promises');

// The data folder records these addresses, so they are fixed.
const HTTP_ADDRESS = '127.0.0.1:17900';
const PEER_ADDRESS = '127.0.0.1:17901';
const S3_ADDRESS = '127.0.0.1:17902';
const WECHAT_PORT = 17903;

const PATIENCE_MS = 60_000;

/**
 * Returns an environment variable that must be set.
 * @param {string} name
 * @returns {string}
 */
function requiredVariable(name) {
  const value = process.env[name];
  if (!value) throw new Error(`set ${name}`);
  return value;
}

/**
 * Returns the environment for a yunbase process, without any configuration inherited from the caller.
 * @returns {NodeJS.ProcessEnv}
 */
function cleanEnvironment() {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('YUNBASE_'));
  return { ...Object.fromEntries(inherited), YUNBASE_FUNCTIONS_RUNTIME: requiredVariable('YUNBASE_FUNCTIONS_RUNTIME') };
}

/**
 * Repeats `check` until it no longer throws, and returns its result.
 * @template T
 * @param {() => Promise<T>} check
 * @returns {Promise<T>}
 */
async function eventually(check) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(100);
    }
  }
}

/**
 * @typedef {object} Server
 * @property {() => Promise<void>} stop Shuts down gracefully, which flushes all tables.
 * @property {() => Promise<void>} kill Sends SIGKILL.
 */

/**
 * Starts YUNBASE_BIN on a data folder and waits until it is ready.
 * @param {string} dataDir
 * @param {Record<string, string>} [variables] Additional environment variables.
 * @returns {Promise<Server>}
 */
async function startServer(dataDir, variables = {}) {
  const env = {
    ...cleanEnvironment(),
    YUNBASE_DATA_DIR: dataDir,
    YUNBASE_HTTP_ADDRESS: HTTP_ADDRESS,
    YUNBASE_PEER_ADDRESS: PEER_ADDRESS,
    YUNBASE_S3_ADDRESS: S3_ADDRESS,
    // The maximum, so that the fixture's audit entries are never too old.
    YUNBASE_AUDIT_RETENTION_DAYS: '36500',
    ...variables,
  };
  const child = spawn(requiredVariable('YUNBASE_BIN'), ['serve'], { env, stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.stderr.on('data', (text) => (log += text));
  child.on('error', (error) => (log += error.message));

  const killOnExit = () => child.kill('SIGKILL');
  process.on('exit', killOnExit);
  let running = true;
  const closed = new Promise((resolve) => child.on('close', resolve)).then(() => {
    running = false;
    process.off('exit', killOnExit);
  });

  /** @param {NodeJS.Signals} signal */
  const end = (signal) => {
    child.kill(signal);
    return closed;
  };

  const isReady = () => fetch(`http://${HTTP_ADDRESS}/readyz`).then((response) => response.ok, () => false);
  const deadline = Date.now() + PATIENCE_MS;
  while (!(await isReady()) || !running) {
    if (!running || Date.now() > deadline) {
      await end('SIGKILL');
      throw new Error(`the node did not become ready:\n${log}`);
    }
    await sleep(50);
  }

  return {
    async stop() {
      await end('SIGTERM');
      if (child.exitCode !== 0) throw new Error(`the node did not stop cleanly:\n${log}`);
    },
    kill: () => end('SIGKILL'),
  };
}

module.exports = { HTTP_ADDRESS, S3_ADDRESS, WECHAT_PORT, cleanEnvironment, eventually, requiredVariable, startServer };
