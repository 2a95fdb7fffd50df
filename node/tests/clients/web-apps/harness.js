'use strict';
// An environment of its own for each test file, the packages of this folder, and requests to its sign-in endpoints.

const { createRequire } = require('node:module');
const path = require('node:path');
const { BINARY, run } = require('../../lib/processes');
const web = require('../../functions/web/harness');

const packages = createRequire(path.resolve(process.env.YUNBASE_WEB_APPS_DIR || __dirname, 'package.json'));
const devFolder = path.dirname(path.resolve(process.env.YUNBASE_DEV_JSON ?? ''));

/** @param {string} secret */
const secretFile = (secret) => path.join(web.write({ secret }), 'secret');

/**
 * Returns the members of the response, and its status.
 * @param {string} route Below `/auth/v1`.
 * @param {object | undefined} body
 * @param {string} [token]
 * @returns {Promise<any>}
 */
async function auth(route, body, token) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const options = { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) };
  const response = await web.request(`${web.urls[0]}/auth/v1/${route}?client_id=${web.env}`, options);
  return { ...response.json, status: response.status };
}

/** What `doctor` prints, whatever its exit status. */
const doctor = async () => (await run(BINARY, ['doctor', '--target', devFolder, '-o', 'json'])).stdout;

/**
 * Opens a page on which `app` and `auth` of one major of js-sdk use the node at `host`. The page reaches no other machine.
 * @param {{visit: (major: number) => Promise<any>}} chromium
 * @param {{major: number, env: string, host: string}} options
 */
async function openApp(chromium, options) {
  const page = await chromium.visit(options.major);
  await page.route((/** @type {URL} */ url) => url.hostname !== '127.0.0.1', (/** @type {any} */ route) => route.abort());
  await page.evaluate((/** @type {typeof options} */ { major, env, host }) => {
    const globals = /** @type {any} */ (globalThis);
    const app = globals.app = globals.cloudbase.init({ env });
    if (major === 1) app.registerEndPoint(`http://${host}/web`);
    else if (major === 2) app.registerEndPoint(`//${host}/web`, 'http');
    else app.registerHost(host, 'http');
    globals.auth = app.auth({ persistence: 'local' });
  }, options);
  return page;
}

module.exports = { ...web, auth, devFolder, doctor, openApp, packages, secretFile };
