'use strict';
// Runs the programs of a test file, and removes them and their files at its end. Nothing here blocks for long, because the
// stand-in for WeChat and the port forwarders run in this process.

const assert = require('node:assert/strict');
const { execFile, execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const tls = require('node:tls');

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

/**
 * Runs a program to its end.
 * @param {string} program
 * @param {string[]} words
 * @param {{env?: NodeJS.ProcessEnv, input?: string}} [options]
 * @returns {Promise<{status: unknown, stdout: string, stderr: string}>}
 */
function run(program, words, { env, input } = {}) {
  return new Promise((resolve) => {
    const child = execFile(program, words, { cwd: scratch, env: { ...baseEnv, ...env }, maxBuffer: 1 << 26 },
      (error, stdout, stderr) => resolve({ status: error ? (error.code ?? error.signal) : 0, stdout, stderr }));
    child.stdin?.end(input);
  });
}

/**
 * Runs a program that must succeed, and returns its output.
 * @param {Parameters<typeof run>} call
 */
async function succeed(...call) {
  const { status, stdout, stderr } = await run(...call);
  assert.equal(status, 0, `${call[0]} ${call[1].join(' ')} ended with ${status}:\n${stdout}${stderr}`);
  return stdout;
}

/**
 * Starts a server. `log` collects what it prints.
 * @param {string} program
 * @param {string[]} words
 * @param {NodeJS.ProcessEnv} [env]
 */
function start(program, words, env) {
  const child = spawn(program, words, { cwd: scratch, env: { ...baseEnv, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
  const exited = once(child, 'exit');
  const server = {
    log: '',
    child,
    /** Ends the server as a crash would. */
    kill() {
      child.kill('SIGKILL');
      return exited;
    },
  };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => void (server.log += text));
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
