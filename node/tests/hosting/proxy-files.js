'use strict';
// Runs the files in deploy/install/proxy on loopback addresses, without TLS.

const fs = require('node:fs');
const path = require('node:path');
const { scratch, start, write } = require('../lib/programs');

/** Like a panel's nginx, it has a cache that is on for all sites. @param {string} servers */
function nginx(servers) {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  const config = `daemon off; master_process off; pid ${scratch}/nginx.pid; error_log stderr warn; events {}
    http { access_log off; proxy_cache_path ${scratch}/cache keys_zone=panel:1m; proxy_cache panel; ${folders.join(' ')}\n${servers}\n}`;
  return start('nginx', ['-e', 'stderr', '-c', write('nginx.conf', config)]);
}

/** @type {Record<string, (recipe: string, host: string, s3Host: string) => ReturnType<typeof start>>} */
const PROXIES = {
  'baota.conf': (recipe, host) => nginx(`server { listen ${host};\n${recipe}\n}`),
  'baota-health.conf': (recipe, host) => nginx(`proxy_cache_valid 1m;\n${recipe.replace('listen 7680', `listen ${host}`)}`),
  'nginx.conf': (recipe, host, s3Host) => nginx(recipe.replace(/^ *listen 443.*/m, `listen ${host};`).replace('7443 ssl', s3Host).replace(/ssl_.*/g, '')),
  Caddyfile(recipe, host, s3Host) {
    const sites = recipe.replace('api.example.com {', `http://${host} {`).replace('api.example.com:7443', `http://${s3Host}`);
    return start('caddy', ['run', '--config', write(`${host}/Caddyfile`, `{\nadmin off\ndefault_bind 127.0.0.1\n}\n${sites}`)]);
  },
};

/**
 * Starts a proxy for the length of a test.
 * @param {import('node:test').TestContext} t
 * @param {string} file
 * @param {number} port S3 is on the next one.
 * @param {string[]} addresses Of the three nodes.
 * @param {number} nodePort Replaces both ports of each node.
 */
async function startProxy(t, file, port, addresses, nodePort) {
  const recipe = fs.readFileSync(path.join(__dirname, '../../../deploy/install/proxy', file), 'utf8')
    .replace(/10\.0\.0\.(\d)/g, (_, node) => addresses[node - 1]).replace(/\b760[02]\b/g, String(nodePort));
  const proxy = PROXIES[file](recipe, `127.0.0.1:${port}`, `127.0.0.1:${port + 1}`);
  t.after(proxy.kill);
  await proxy.ready(`http://127.0.0.1:${port}`);
}

/** The files that serve apps. */
const FILES = ['baota.conf', 'nginx.conf', 'Caddyfile'];

module.exports = { FILES, startProxy };
