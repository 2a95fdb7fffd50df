'use strict';
// An nginx in front of the HTTP and S3 ports that stores every response that it is allowed to. Like some hosting panels and
// CDNs, it gives a lifetime to responses that state none, and does not look at the credentials of a request.

const { scratch, start, write } = require('../lib/programs');
const { PORTS, get } = require('./client');

async function startCache() {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  const config = `daemon off; master_process off; pid ${scratch}/nginx.pid; error_log stderr warn; events {}
    http {
      access_log off; ${folders.join(' ')}
      proxy_cache_path ${scratch}/cache keys_zone=all:1m;
      proxy_cache all;
      proxy_cache_key $http_x_cache_part$request_method$http_host$request_uri;
      proxy_cache_valid 10m;
      # An S3 signature covers the method.
      proxy_cache_convert_head off;
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      add_header X-Cache $upstream_cache_status always;
      server { listen 127.0.0.1:${PORTS.nginx}; location / { proxy_pass http://127.0.0.1:${PORTS.http}; } }
      server { listen 127.0.0.1:${PORTS.nginxS3}; location / { proxy_pass http://127.0.0.1:${PORTS.s3}; } }
      # Shows that the default lifetime is in force.
      server { listen 127.0.0.1:${PORTS.nginx}; server_name control; location / { proxy_pass http://127.0.0.1:${PORTS.nginxControl}; } }
      server { listen 127.0.0.1:${PORTS.nginxControl}; return 200; }
    }`;
  const nginx = start('nginx', ['-e', 'stderr', '-c', write('nginx.conf', config)]);
  const isStored = async () => (await get({ cache: 'control' }, '/', { host: 'control', authorization: 'Bearer any' })).headers?.['x-cache'] === 'HIT';
  await nginx.ready(isStored);
}

module.exports = { startCache };
