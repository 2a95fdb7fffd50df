'use strict';
// An S3 bucket in memory that records its requests. It has the operations that backups use, and checks no signature.

const { createHash } = require('node:crypto');
const http = require('node:http');
const { buffer } = require('node:stream/consumers');

/** The most that S3 returns for one ListObjectsV2. */
const KEYS_MAX = 1000;
/** COS refuses an upload that takes longer. */
const UPLOAD_MS_MAX = 200_000;

/** @typedef {{body: Buffer, modified: Date}} Stored */

class CountingBucket {
  /** @type {Map<string, Stored>} */
  objects = new Map();
  /** @type {{method: string, key: string, bytes: number}[]} */
  requests = [];
  /** Awaited before each answer. @type {((method: string, key: string) => unknown) | undefined} */
  intercept;
  server = http.createServer((request, response) => void this.#answer(request, response).catch(() => response.destroy()));

  /** The keys that match, sorted. @param {RegExp} pattern */
  keys(pattern) {
    return [...this.objects.keys()].filter((key) => pattern.test(key)).sort();
  }

  /** The requests that arrive during `work`. @param {() => Promise<unknown>} work */
  async during(work) {
    const from = this.requests.length;
    await work();
    return this.requests.slice(from);
  }

  /** @param {http.IncomingMessage} request @param {http.ServerResponse} response */
  async #answer(request, response) {
    const { method = '', url = '', headers } = request;
    const { pathname, searchParams } = new URL(url, 'http://bucket');
    const began = performance.now();
    const [key, body] = [decodeURIComponent(pathname).split('/').slice(2).join('/'), await buffer(request)];
    this.requests.push({ method, key, bytes: body.length });
    if (performance.now() - began > UPLOAD_MS_MAX) return response.writeHead(400).end('<Error><Code>UserNetworkTooSlow</Code></Error>');
    await this.intercept?.(method, key);
    if (searchParams.has('list-type')) return response.end(this.#list(searchParams));
    if (method === 'DELETE') {
      this.objects.delete(key);
      return response.writeHead(204).end();
    }
    if (method === 'PUT') this.objects.set(key, { body, modified: new Date() });
    const stored = this.objects.get(key);
    if (!stored) return response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
    response.setHeader('etag', `"${createHash('md5').update(stored.body).digest('hex')}"`).setHeader('last-modified', stored.modified.toUTCString());
    if (method === 'PUT') return response.end();
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
    if (!first) return response.writeHead(200, { 'content-length': stored.body.length }).end(stored.body);
    const part = stored.body.subarray(Number(first), Number(last) + 1);
    return response.writeHead(206, { 'content-length': part.length, 'content-range': `bytes ${first}-${last}/${stored.body.length}` }).end(part);
  }

  /** @param {URLSearchParams} query */
  #list(query) {
    const [prefix, after] = [query.get('prefix') ?? '', query.get('continuation-token') ?? ''];
    /** @param {string} key */
    const grouped = (key) => (query.has('delimiter') && key.includes('/', prefix.length) ? key.slice(0, key.indexOf('/', prefix.length) + 1) : key);
    const all = [...new Set(this.keys(/./).filter((key) => key.startsWith(prefix)).map(grouped))].filter((key) => key > after);
    const entries = all.slice(0, KEYS_MAX).map((key) => {
      const stored = this.objects.get(key);
      if (!stored) return `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`;
      return `<Contents><Key>${key}</Key><Size>${stored.body.length}</Size><LastModified>${stored.modified.toISOString()}</LastModified></Contents>`;
    });
    const next = all.length > KEYS_MAX ? `<NextContinuationToken>${all[KEYS_MAX - 1]}</NextContinuationToken>` : '';
    return `<ListBucketResult><IsTruncated>${Boolean(next)}</IsTruncated>${next}${entries.join('')}</ListBucketResult>`;
  }
}

exports.CountingBucket = CountingBucket;
