// The row `sale`: many phones arrive at once, each without a connection or a session.
'use strict';

const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const tls = require('node:tls');
const { Worker } = require('node:worker_threads');
const { Phones } = require('../busy-day/phones');
const { APP, waitFor } = require('../endurance/shop');
const { httpPost } = require('../load/generator');
const { PURCHASE, browse, callAll } = require('./app');
const { offer } = require('./load');

/** @typedef {import('./shop').GrownShop} Shop */

/** The customers before the sale, each with one call a second. */
const REGULARS = 50;
/** As in the Mini Program client. */
const SIGN_IN_TIMEOUT_MS = 16_000;

/**
 * Restarts the node with a certificate, which `yunbase dev` does not support. Returns the options of its clients.
 * @param {Shop} shop
 */
async function serveTls(shop) {
  const [{ work, yunbase }, [{ dir }]] = [shop.options, shop.nodes()];
  const [cert, key] = [`${work}/cert.pem`, `${work}/key.pem`];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '90', '-subj', '/CN=localhost',
    '-addext', 'subjectAltName=DNS:localhost', '-addext', 'basicConstraints=critical,CA:FALSE', '-keyout', key, '-out', cert], { stdio: 'pipe' });
  await shop.stop();
  const env = { ...process.env, YUNBASE_TLS_CERT_FILE: cert, YUNBASE_TLS_KEY_FILE: key, YUNBASE_PUBLIC_URL: `https://localhost:${shop.ports[0]}` };
  const { pid } = spawn(yunbase, ['serve', '--config', `${dir}/yunbase.toml`], { env, stdio: ['ignore', 'ignore', fs.openSync(`${dir}/node.log`, 'a')] });
  shop.pids = [Number(pid)];
  // Checking the certificate is the phones' work, and must not take the node's cores.
  return { servername: 'localhost', rejectUnauthorized: false, secureContext: tls.createSecureContext({ ecdhCurve: 'X25519:P-256' }) };
}

/**
 * Sends the requests of `client/js/src/session.ts`, and returns the access token.
 * @param {Shop} shop
 * @param {Phones} phone
 * @param {string} openid
 */
async function signIn(shop, phone, openid) {
  /** @type {(route: string, members: object) => Promise<Record<string, string>>} */
  const post = async (route, members) => {
    const timer = setTimeout(() => phone.close(), SIGN_IN_TIMEOUT_MS);
    const { body, code, message } = await phone.pools[0].send(httpPost(`/auth/v1/${route}`, [`x-device-id: ${openid}`]).encode({ client_id: shop.dev.env, ...members }));
    clearTimeout(timer);
    if (!body) throw Object.assign(new Error(message), { code });
    return JSON.parse(body.toString());
  };
  const { provider_token } = await post('provider/token', { provider_id: APP.appid, provider_code: openid, development: true });
  return (await post('signin/with/provider', { provider_token })).access_token;
}

/** @type {import('./main').Row} */
async function sale({ shop, wechat, rate, seconds, save }) {
  const [count, countMax] = [rate * Math.ceil(seconds), shop.data.callers - REGULARS];
  if (count > countMax) throw new Error(`the sale has ${count} phones, but ${shop.orders} orders allow ${countMax}; lower --rate or --seconds`);
  const [url] = await once(new Worker(require.resolve('./sign-ins'), { workerData: { apps: { [APP.appid]: APP.secret } } }), 'message');
  await shop.open({ ...wechat, url }, REGULARS);
  const secure = await serveTls(shop);
  const regulars = new Phones(shop.ports, secure);
  await waitFor('the node to serve HTTPS', async () => {
    const { body, message } = await regulars.pools[0].send('GET /readyz HTTP/1.1\r\nhost: localhost\r\n\r\n');
    return body ?? Promise.reject(new Error(message));
  });
  await offer(shop, { work: 'Warm-up', rate: REGULARS, seconds, visit: (_shop, _phones, dueMs, turn) => browse(shop, regulars, dueMs, turn) });

  /** @type {import('./app').Visit} The connection stays open, as a phone's does. */
  const visit = (_shop, _phones, dueMs, turn) => {
    const phone = new Phones(shop.ports, { ...secure, localAddress: `127.1.${turn % 250}.${1 + Math.floor(turn / 250)}` });
    const position = REGULARS + turn;
    const openid = shop.data.openid(position);
    return signIn(shop, phone, openid).then(
      (token) => callAll(shop, phone, dueMs, PURCHASE, { position, openid, token }),
      ({ code, message }) => ({ code: `sign-in: ${code}`, message, retries: 0, slowestMs: Infinity }),
    );
  };
  save('sale', await offer(shop, { work: 'A sale: TLS, a sign-in and four calls', rate, seconds, visit }));
}

module.exports = { sale };
