// nginx and Caddy with the shipped files. Only their listening addresses and TLS differ.
'use strict';

const fs = require('node:fs');
const { start } = require('../../../node/tests/lib/processes');

const PROXY_URLS = { nginx: 'http://127.0.0.1:8001', Caddy: 'http://127.0.0.1:8002' };

/**
 * @param {string} shipped The folder of nginx.conf and Caddyfile.
 * @param {string} work
 */
function startProxies(shipped, work) {
  const servers = fs.readFileSync(`${shipped}/nginx.conf`, 'utf8').replace(/^ *listen 443.*/m, `listen ${new URL(PROXY_URLS.nginx).host};`)
    .replace('7443 ssl', '127.0.0.1:8003').replace(/^ *ssl_.*/gm, '');
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${work}/${kind};`);
  fs.writeFileSync(`${work}/nginx.conf`, `daemon off; master_process off; pid ${work}/nginx.pid; error_log stderr warn; events { worker_connections 4096; }
    http { access_log off; ${folders.join(' ')}\n${servers}\n}`);
  const sites = fs.readFileSync(`${shipped}/Caddyfile`, 'utf8').replace('api.example.com {', `${PROXY_URLS.Caddy} {`)
    .replace('api.example.com:7443', 'http://127.0.0.1:8004');
  fs.writeFileSync(`${work}/Caddyfile`, sites);
  const env = { PATH: process.env.PATH, HOME: work };
  return {
    nginx: start('nginx', ['-e', 'stderr', '-c', `${work}/nginx.conf`], { env }),
    Caddy: start('caddy', ['run', '--config', `${work}/Caddyfile`], { env }),
  };
}

module.exports = { PROXY_URLS, startProxies };
