'use strict';
// An environment of its own for each test file, projects with web frameworks, and servers that stand behind the cluster.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { createRequire } = require('node:module');
const path = require('node:path');
const { write } = require('../deploy-kit');
const client = require('../../clients/mini-program/client-harness');

const installed = path.resolve(process.env.YUNBASE_WEB_DIR || __dirname);
const packages = createRequire(path.join(installed, 'package.json'));
/** @type {{secretId: string, secretKey: string}} */
const { secretId, secretKey } = JSON.parse(fs.readFileSync(process.env.YUNBASE_DEV_JSON ?? '', 'utf8'));

/**
 * The source of a module that runs `main` with `given`.
 * @param {Function} main
 * @param {unknown[]} given
 */
const moduleOf = (main, ...given) => `(${main.toString()})(...${JSON.stringify(given)});`;

/**
 * The files of an HTTP function, with a script as the vendor's templates have it.
 * @param {string} source
 * @param {object} [config]
 */
const server = (source, config = {}) => ({
  'scf_bootstrap': '#!/bin/bash\nexport PORT=9000\n/var/lang/node18/bin/node app.js\n',
  'app.js': source,
  'config.json': config,
});

/**
 * Writes a project, and returns its folder. A function that has a `package.json` gets the installed frameworks.
 * @param {Record<string, Record<string, unknown>>} functions The files of each function.
 * @param {object} [cloudbaserc]
 */
function project(functions, cloudbaserc = {}) {
  const folder = write({ 'cloudbaserc.json': { functionRoot: 'functions', ...cloudbaserc } });
  for (const [name, files] of Object.entries(functions)) {
    const own = write(files, path.join(folder, 'functions', name));
    const filter = (/** @type {string} */ file) => !/\/(openai|\w+\.io-client|client-dist|@types|\.bin)$|\.(md|map|ts)$/.test(file);
    if ('package.json' in files) fs.cpSync(path.join(installed, 'node_modules'), path.join(own, 'node_modules'), { recursive: true, filter });
  }
  return folder;
}

/**
 * Starts a server on the loopback device, and returns its URL.
 * @param {http.RequestListener} listener
 */
async function listen(listener) {
  const started = http.createServer(listener);
  await once(started.listen(0, '127.0.0.1'), 'listening');
  client.cleanups.push(() => started.close().closeAllConnections());
  return { server: started, url: `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (started.address()).port}` };
}

/** Starts a Mini Program as a new user of the first node, and returns it with that user's access token. */
async function signedIn() {
  const storage = new Map();
  const phone = client.launch({ storage, install: { url: client.urls[0] } });
  await phone.cloud.callFunction({ name: 'absent' }).catch(() => {});
  const token = [...storage.values()].map((value) => JSON.parse(value)).join().match(/"accessToken":"([^"]+)"/)?.[1];
  assert.ok(token, 'the client has stored no access token');
  return { ...phone, token };
}

/**
 * Sends a request with exactly these headers.
 * @param {string} url
 * @param {http.RequestOptions & {body?: string}} [options]
 */
async function request(url, { body, ...options } = {}) {
  /** @type {http.IncomingMessage[]} */
  const [response] = await once(http.request(url, { agent: false, ...options }).end(body), 'response');
  const text = Buffer.concat(await response.toArray()).toString();
  const isJson = response.headers['content-type']?.includes('json');
  return { status: response.statusCode, headers: response.headers, text, json: isJson ? JSON.parse(text) : undefined };
}

module.exports = { ...client, listen, moduleOf, packages, project, request, secretId, secretKey, server, signedIn, write };
