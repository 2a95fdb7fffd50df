'use strict';
// Starts and stops the single node that write.js and formats.test.js talk to.

const { start } = require('../lib/processes');

// The data folder records these addresses, so they are fixed.
const HTTP_ADDRESS = '127.0.0.1:17900';
const PEER_ADDRESS = '127.0.0.1:17901';
const S3_ADDRESS = '127.0.0.1:17902';
const WECHAT_PORT = 17903;
/** The configuration of every node. */
const SETTINGS = {
  YUNBASE_HTTP_ADDRESS: HTTP_ADDRESS,
  YUNBASE_PEER_ADDRESS: PEER_ADDRESS,
  YUNBASE_S3_ADDRESS: S3_ADDRESS,
  // The maximum, so that the fixture's audit entries are never too old.
  YUNBASE_AUDIT_RETENTION_DAYS: '36500',
};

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
 * @typedef {object} Server
 * @property {() => Promise<void>} stop Shuts down gracefully, which flushes all tables.
 * @property {() => Promise<unknown>} kill Sends SIGKILL.
 */

/**
 * Starts YUNBASE_BIN and waits until it is ready.
 * @param {Record<string, string>} variables Its whole configuration, except the runtime of functions.
 * @returns {Promise<Server>}
 */
async function serve(variables) {
  const env = { ...cleanEnvironment(), ...variables };
  const server = start(requiredVariable('YUNBASE_BIN'), ['serve'], { env });
  process.on('exit', server.kill);
  server.child.on('exit', () => process.off('exit', server.kill));
  await server.ready(`http://${HTTP_ADDRESS}`).catch(async (error) => {
    await server.kill();
    throw error;
  });

  return {
    async stop() {
      const [code] = await server.stop('SIGTERM');
      if (code !== 0) throw new Error(`the node did not stop cleanly:\n${server.log}`);
    },
    kill: server.kill,
  };
}

/**
 * Starts a node with SETTINGS on a data folder.
 * @param {string} dataDir
 * @param {Record<string, string>} [variables] Additional environment variables.
 */
const startServer = (dataDir, variables) => serve({ ...SETTINGS, YUNBASE_DATA_DIR: dataDir, ...variables });

module.exports = { HTTP_ADDRESS, S3_ADDRESS, SETTINGS, WECHAT_PORT, cleanEnvironment, requiredVariable, serve, startServer };
