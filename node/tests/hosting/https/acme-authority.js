'use strict';
// pebble, Let's Encrypt's test authority, behind a relay that records requests and injects faults. The relay also provides
// renewal information (RFC 9773), which Debian's pebble lacks.

const { X509Certificate } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const https = require('node:https');
const net = require('node:net');
const { pipeline } = require('node:stream');
const { text } = require('node:stream/consumers');
const { until } = require('../../lib/wait');
const { cleanups } = require('../../clients/mini-program/client-phone');
const { createCertificate, start, write } = require('../../lib/programs');

/** @typedef {{status: number, headers?: import('node:http').OutgoingHttpHeaders, body: string}} Reply */
/** @typedef {(forward: () => Promise<Reply>, payload: any) => Reply | Promise<Reply>} Fault */

const files = createCertificate('authority');
/** The DER that precedes a key identifier of 20 bytes in the extension Authority Key Identifier. */
const KEY_ID_PREFIX = Buffer.from('0603551d23041830168014', 'hex');

/**
 * An error response of RFC 8555.
 * @param {number} status
 * @param {string} type
 * @param {Reply['headers']} [headers]
 * @returns {Reply}
 */
function problem(status, type, headers) {
  const body = JSON.stringify({ type: `urn:ietf:params:acme:error:${type}`, detail: 'injected', status });
  return { status, headers: { 'content-type': 'application/problem+json', ...headers }, body };
}

/** The identifier of a certificate under RFC 9773. @param {X509Certificate} certificate */
function renewalId({ raw, serialNumber }) {
  const keyId = raw.subarray(raw.indexOf(KEY_ID_PREFIX) + KEY_ID_PREFIX.length).subarray(0, 20);
  const serial = Buffer.from(serialNumber.replace(/^[89A-F]/, '00$&'), 'hex');
  return `${keyId.toString('base64url')}.${serial.toString('base64url')}`;
}

class Authority {
  /** Replaces the handling of a resource, which is named by the first part of its path. @type {Record<string, Fault>} */
  faults = {};
  /** Names whose validation does not reach the node. @type {string[]} */
  deadNames = [];
  /** The certificates that were downloaded. @type {{id: string, serial: string, expiresMs: number}[]} */
  certificates = [];
  /** The renewal window of the nth of them. @type {((index: number) => number[]) | undefined} */
  windowOf;
  /** @type {{resource: string, payload: any}[]} */
  #requests = [];

  /** @param {number} port The first of five ports. */
  constructor(port) {
    this.port = port;
    this.settings = { acme_directory: `https://localhost:${port}/dir`, acme_ca_file: files.ca };
  }

  /** The payloads of the requests for a resource. @param {string} name */
  requests(name) {
    return this.#requests.filter(({ resource }) => resource === name).map(({ payload }) => payload);
  }

  /**
   * @param {number} nodePort Where validations go.
   * @param {object} [settings] More of pebble's configuration.
   */
  async start(nodePort, settings) {
    const [listenAddress, dns, management] = [1, 2, 3].map((offset) => `127.0.0.1:${this.port + offset}`);
    const tlsPort = this.port + 4;
    // This resolves every name to 127.0.0.1.
    start('pebble-challtestsrv', ['-dns01', dns, '-management', management, '-defaultIPv6=', '-http01=', '-https01=', '-tlsalpn01=']);
    const pebble = { listenAddress, certificate: files.cert, privateKey: files.key, tlsPort, certificateValidityPeriod: 90 * 86400, ...settings };
    start('pebble', ['-dnsserver', dns, '-config', write(`pebble-${this.port}.json`, JSON.stringify({ pebble }))],
      { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', PEBBLE_AUTHZREUSE: '0' });

    const validations = net.createServer((client) => client.on('error', () => {}).once('data', (hello) => {
      if (this.deadNames.some((name) => hello.includes(name))) return void client.destroy();
      const node = net.connect(nodePort, '127.0.0.1');
      node.write(hello);
      pipeline(client, node, client, () => {});
    })).listen(tlsPort, '127.0.0.1');
    const relay = https.createServer({ cert: fs.readFileSync(files.cert), key: fs.readFileSync(files.key) }, (request, response) => {
      this.#answer(request).then(({ status, headers, body }) => response.writeHead(status, headers).end(body), () => response.destroy());
    }).listen(this.port, '127.0.0.1');
    cleanups.push(() => validations.close(), () => relay.close());
    await until(async () => (await fetch(`http://${management}/`)) && (await fetch(this.settings.acme_directory)).ok);
  }

  /** @param {import('node:http').IncomingMessage} request */
  async #answer(request) {
    const [, resource, id] = String(request.url).split('/');
    const body = await text(request);
    const payload = JSON.parse(Buffer.from(body && JSON.parse(body).payload, 'base64url').toString() || '{}');
    this.#requests.push({ resource, payload });
    const forward = async () => {
      if (resource === 'renewal-info') return this.#renewalInfo(id);
      const reply = await this.#forward(request, body);
      const extend = (/** @type {object} */ fields) => ({ ...reply, body: JSON.stringify({ ...JSON.parse(reply.body), ...fields }) });
      if (resource === 'dir' && this.windowOf) return extend({ renewalInfo: `https://localhost:${this.port}/renewal-info` });
      if (resource === 'certZ') {
        const leaf = new X509Certificate(reply.body);
        this.certificates.push({ id: renewalId(leaf), serial: leaf.serialNumber, expiresMs: Date.parse(leaf.validTo) });
      }
      return payload.replaces ? extend({ replaces: payload.replaces }) : reply;
    };
    return this.faults[resource]?.(forward, payload) ?? forward();
  }

  /** @param {string} id @returns {Reply} */
  #renewalInfo(id) {
    const index = this.certificates.findIndex((certificate) => certificate.id === id);
    if (index < 0 || !this.windowOf) return problem(404, 'malformed');
    const [from, end] = this.windowOf(index).map((ms) => new Date(ms));
    const headers = { 'content-type': 'application/json', 'retry-after': '21600' };
    return { status: 200, headers, body: JSON.stringify({ suggestedWindow: { start: from, end } }) };
  }

  /**
   * Keeps the `Host` header, from which pebble builds its URLs.
   * @param {import('node:http').IncomingMessage} request
   * @param {string} body
   * @returns {Promise<Reply>}
   */
  async #forward({ method, url, headers }, body) {
    const request = https.request({ host: '127.0.0.1', port: this.port + 1, method, path: url, headers, agent: false });
    const [response] = await once(request.end(body), 'response');
    delete response.headers['content-length'];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  }
}

module.exports = { Authority, problem };
