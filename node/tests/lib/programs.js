'use strict';
// Runs the programs of a test file, and removes them and their files at its end. Nothing here blocks for long, because the
// stand-in for WeChat and the port forwarders run in this process.

const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const tls = require('node:tls');
const processes = require('./processes');

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-internet-'));
/** The tests choose their own targets, authorities and credentials. */
const INHERITED = ['PATH', 'TMPDIR', 'YUNBASE_FUNCTIONS_RUNTIME'];
const baseEnv = { HOME: scratch, ...Object.fromEntries(INHERITED.map((name) => [name, process.env[name]])) };

/** @type {(() => Promise<unknown>)[]} */
const stops = [];
test.after(async () => {
  await Promise.all(stops.map((stop) => stop()));
  fs.rmSync(scratch, { recursive: true, force: true });
});

/**
 * Writes a file in the scratch folder, and returns its path.
 * @param {string} name
 * @param {string | Uint8Array} content
 */
function write(name, content) {
  const file = path.join(scratch, name);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, content);
  return file;
}

/** @param {processes.Options} [options] Its `env` is added to the minimal environment. */
const inScratch = ({ env, input } = {}) => ({ cwd: scratch, env: { ...baseEnv, ...env }, input });

/** @type {typeof processes.run} */
const run = (program, words, options) => processes.run(program, words, inScratch(options));

/** @type {typeof processes.succeed} */
const succeed = (program, words, options) => processes.succeed(program, words, inScratch(options));

/**
 * Starts a server that is killed after the last test.
 * @param {string} program
 * @param {string[]} words
 * @param {NodeJS.ProcessEnv} [env]
 */
function start(program, words, env) {
  const server = processes.start(program, words, inScratch({ env }));
  stops.push(server.kill);
  return server;
}

/** @type {string[]} */
const authorities = [];
// The SDKs have no option for an authority, and NODE_EXTRA_CA_CERTS is read before a test can create one.
const { createSecureContext } = tls;
Object.assign(tls, { createSecureContext: (options = {}) => createSecureContext({ ...options, ca: authorities }) });

/** Makes all TLS clients in this process trust an authority. @param {string} file */
const trust = (file) => void authorities.push(fs.readFileSync(file, 'utf8'));

/**
 * Creates a key and a certificate for `localhost`, and returns their files with that of the authority, which is trusted.
 * @param {string} name
 */
function createCertificate(name) {
  const [ca, caKey, cert, key] = ['ca.pem', 'ca.key', `${name}.pem`, `${name}.key`].map((file) => path.join(scratch, file));
  const request = (/** @type {string[]} */ ...words) => execFileSync('openssl',
    ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '30', ...words], { stdio: 'pipe' });
  if (!fs.existsSync(ca)) {
    request('-subj', '/CN=Test authority', '-keyout', caKey, '-out', ca);
    trust(ca);
  }
  request('-subj', `/CN=${name}`, '-keyout', key, '-out', cert, '-CA', ca, '-CAkey', caKey,
    '-addext', 'subjectAltName=DNS:localhost', '-addext', 'basicConstraints=critical,CA:FALSE');
  return { ca, cert, key };
}

/**
 * Verifies the certificate on a port, and returns it.
 * @param {number} port
 */
async function certificateAt(port) {
  const socket = tls.connect({ host: '127.0.0.1', port, servername: 'localhost' });
  await once(socket, 'secureConnect');
  const certificate = socket.getPeerCertificate();
  socket.destroy();
  return certificate;
}

module.exports = { certificateAt, createCertificate, run, scratch, start, succeed, trust, write };
