'use strict';
// Small servers on loopback for functions to connect to.

const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');
const tls = require('node:tls');

/** A new self-signed certificate and its key, in one PEM text. Servers and clients both use it, and trust it. */
const newCertificate = () => execFileSync('openssl', [
  'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '1', '-keyout', '-',
  '-subj', '/CN=merchant', '-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.2',
], { encoding: 'utf8', stdio: 'pipe' });

/**
 * Listens on a free port without keeping the process alive. Resolves to the port.
 * @param {net.Server} server
 * @param {string} host
 */
async function listen(server, host = '127.0.0.1') {
  server.on('connection', (socket) => socket.on('error', () => {}).unref());
  await once(server.listen(0, host).unref(), 'listening');
  return /** @type {net.AddressInfo} */ (server.address()).port;
}

/**
 * @param {net.Socket} socket
 * @param {(line: string) => void} onLine
 */
function eachLine(socket, onLine) {
  let rest = '';
  socket.on('data', (data) => {
    const lines = (rest + data).split('\r\n');
    rest = lines.pop() ?? '';
    lines.forEach(onLine);
  });
}

/**
 * An SMTP server that offers STARTTLS, or starts with TLS.
 * @param {string} pem
 * @param {Array<{text: string, isSecure: boolean}>} inbox
 * @param {boolean} startsSecure
 */
function smtp(pem, inbox, startsSecure) {
  /** @type {(socket: net.Socket, isSecure: boolean) => void} */
  const serve = (socket, isSecure) => {
    /** @type {string[] | undefined} */
    let message;
    eachLine(socket, (line) => {
      if (message && line !== '.') message.push(line);
      else if (message) {
        inbox.push({ text: message.join('\n'), isSecure });
        message = undefined;
        socket.write('250 queued\r\n');
      } else if (line.startsWith('EHLO')) socket.write(isSecure ? '250 ok\r\n' : '250-ok\r\n250 STARTTLS\r\n');
      else if (line === 'STARTTLS') {
        socket.removeAllListeners('data').write('220 ready\r\n');
        serve(new tls.TLSSocket(socket, { isServer: true, key: pem, cert: pem }).on('error', () => {}), true);
      } else if (line === 'DATA') {
        message = [];
        socket.write('354 go on\r\n');
      } else socket.write('250 ok\r\n');
    });
  };
  /** @param {net.Socket} socket */
  const greet = (socket) => {
    socket.on('error', () => {}).write('220 test\r\n');
    serve(socket, startsSecure);
  };
  return startsSecure ? tls.createServer({ key: pem, cert: pem }, greet) : net.createServer(greet);
}

/** A Redis server that knows SET and GET, for values without line breaks. `sleep n` delays its reply and later ones by n milliseconds. */
function redis() {
  const values = new Map();
  return net.createServer((socket) => {
    /** @type {string[]} */
    let words = [];
    let [count, replied] = [0, Promise.resolve()];
    eachLine(socket, (line) => {
      if (line.startsWith('*')) [words, count] = [[], Number(line.slice(1))];
      else if (!line.startsWith('$') && words.push(line) === count) {
        const [command, key, value] = words;
        if (command === 'set') values.set(key, value);
        const reply = command === 'get' ? `+${values.get(key)}\r\n` : '+OK\r\n';
        replied = replied.then(async () => {
          if (command === 'sleep') await sleep(Number(key));
          socket.write(reply);
        });
      }
    });
  });
}

/**
 * A MySQL server that returns the text of each query; for `SLEEP n`, after that many milliseconds.
 * @param {any} mysql2 The package.
 * @returns {net.Server}
 */
const mysql = (mysql2) => mysql2.createServer((/** @type {any} */ connection) => {
  const column = { catalog: 'def', schema: '', table: '', orgTable: '', name: 'sql', orgName: 'sql' };
  connection.stream.setNoDelay(true);
  connection.on('error', () => {}).on('query', (/** @type {string} */ sql) => setTimeout(() => {
    connection.writeTextResult([{ sql }], [{ ...column, characterSet: 33, columnLength: 255, columnType: 253, flags: 0, decimals: 0 }]);
    connection.sequenceId = 0;
  }, Number(/^SLEEP (\d+)/.exec(sql)?.[1] ?? 0)));
  connection.serverHandshake({
    protocolVersion: 10, serverVersion: '8.0.0', connectionId: 1, statusFlags: 2, characterSet: 33, capabilityFlags: 0xf7df,
    authCallback: (/** @type {unknown} */ _, /** @type {(error: null) => void} */ done) => {
      done(null);
      connection.sequenceId = 0;
    },
  });
})._server;

module.exports = { listen, mysql, newCertificate, redis, smtp };
