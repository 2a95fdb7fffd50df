// Users who view one picture through the nginx recipe for a cache.
'use strict';

const { spawn } = require('node:child_process');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { fileUrl } = require('../load/users');

const PICTURE_BYTES = 100_000;

/**
 * @param {string} folder
 * @param {number} port
 * @param {string} origin
 */
function startNginx(folder, port, origin) {
  const recipe = fs.readFileSync(`${__dirname}/../../install/proxy/nginx-cache.conf`, 'utf8')
    .replace('http://10.0.0.1:7600', origin)
    .replace('listen 443 ssl', `listen 127.0.0.1:${port}`)
    .replace(/^ *ssl_.*$/gm, '')
    .replace('/var/cache/nginx-yunbase', `${folder}/cache`);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${folder}/${kind};`);
  const main = `daemon off; master_process off; pid ${folder}/nginx.pid; events {}`;
  fs.writeFileSync(`${folder}/nginx.conf`, `${main} http { access_log off; ${folders.join(' ')}\n${recipe} }`);
  return spawn('nginx', ['-e', 'stderr', '-c', `${folder}/nginx.conf`], { stdio: ['ignore', 'ignore', 'inherit'] });
}

/** @param {import('./shop').Shop} shop */
async function cache(shop) {
  const port = Number(new URL(shop.url).port) + 5;
  const nginx = startNginx(shop.options.work, port, shop.url);
  try {
    await shop.store('cover.jpg', PICTURE_BYTES);
    await shop.cli('policy', 'set', `files_url=http://127.0.0.1:${port}`);
    await sleep(1000);
    const [urls, run] = [new Set(), { downloads: 0, errors: 0 }];
    for (const user of shop.activeUsers) {
      const url = await fileUrl(shop, user, 'cover.jpg');
      const response = await fetch(url);
      urls.add(url);
      if ((await response.arrayBuffer()).byteLength !== PICTURE_BYTES) run.errors++;
      if (response.headers.get('x-cache') !== 'HIT') run.downloads++;
    }
    return { ...run, urls: urls.size };
  } finally {
    nginx.kill();
  }
}

module.exports = { cache };
