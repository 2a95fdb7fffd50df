'use strict';
// The requests of the S3 port. A caller without a secret key signs with its token as both halves of one.

const { createHash, createHmac } = require('node:crypto');
const { ENV, NOBODY, PORTS, form, send } = require('../client');
const { must } = require('../outcome');
const { SHOWS_SECRET: shows, base64, callers, newFile, newName } = require('../shop');

/** @typedef {import('../client').Caller} Caller */
/** @typedef {import('../client').Reply} Reply */
/** @typedef {import('../outcome').Request} Request */
/** @typedef {{body?: string, headers?: Record<string, string>}} Content */

const ALGORITHM = 'AWS4-HMAC-SHA256';
const FILE = `/${ENV}/id.gif`;
const SOURCE = { headers: { 'x-amz-copy-source': FILE } };
/** @param {string} text */
const sha256 = (text) => createHash('sha256').update(text).digest('hex');

/** Signature Version 4. @param {string} token */
function signer(token) {
  const [id, secret] = token.startsWith('AKID') ? token.split('.') : [token, token];
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/local/s3/aws4_request`;
  /** @param {string} text */
  const sign = (text) => [...scope.split('/'), text].reduce((key, part) => createHmac('sha256', key).update(part).digest(), Buffer.from(`AWS4${secret}`)).toString('hex');
  return { time, scope, credential: `${id}/${scope}`, sign };
}

/** @type {(caller: Caller, method: string, target: string, content?: Content) => Promise<Reply>} */
function s3({ token, cache }, method, target, { body = '', headers = {} } = {}) {
  if (!token) return send({ cache }, method, target, { s3: true, body, headers });
  const { time, scope, credential, sign } = signer(token);
  /** @type {Record<string, string>} */
  const signed = { host: `127.0.0.1:${PORTS.s3}`, 'x-amz-content-sha256': sha256(body), 'x-amz-date': time, ...headers };
  const names = Object.keys(signed).sort();
  const { pathname, searchParams } = new URL(target, 'http://s3');
  searchParams.sort();
  const canonical = [method, pathname, searchParams, ...names.map((name) => `${name}:${signed[name]}`), '', names.join(';'), sha256(body)].join('\n');
  const signature = sign([ALGORITHM, time, scope, sha256(canonical)].join('\n'));
  const authorization = `${ALGORITHM} Credential=${credential}, SignedHeaders=${names.join(';')}, Signature=${signature}`;
  return send({ cache }, method, target, { s3: true, body, headers: { ...signed, authorization } });
}

/** @param {Caller} caller */
function postObject({ token = 'none' }) {
  const { time, credential, sign } = signer(token);
  const fields = { key: newName(), 'x-amz-algorithm': ALGORITHM, 'x-amz-credential': credential, 'x-amz-date': time };
  const conditions = Object.entries({ bucket: ENV, ...fields }).map(([name, value]) => ({ [name]: value }));
  const policy = base64(JSON.stringify({ expiration: new Date(Date.now() + 600_000), conditions }));
  return send(NOBODY, 'POST', `/${ENV}`, { s3: true, ...form({ ...fields, policy, 'x-amz-signature': sign(policy), file: 'new' }) });
}

/** Begins a multipart upload with one part, and returns its target and the part's ETag. */
async function multipart() {
  const object = `/${ENV}/${newName()}`;
  const { text } = await s3(callers.key, 'POST', `${object}?uploads`);
  const target = `${object}?uploadId=${/<UploadId>(.*)<\/UploadId>/.exec(text)?.[1]}`;
  const part = s3(callers.key, 'PUT', `${target}&partNumber=1`, { body: 'new' });
  await must(part);
  return { target, etag: (await part).headers?.etag };
}

/** @type {(body: string) => Content} */
const xml = (body) => ({ body, headers: { 'content-md5': createHash('md5').update(body).digest('base64') } });
/** @type {(method: string, target: string, content?: Content) => Request} */
const request = (method, target, content) => ({ send: (caller) => s3(caller, method, target, content) });
/** @type {(method: string, query: string, content?: Content) => Request} */
const onNewFile = (method, query, content) => ({ prepare: newFile, send: (caller, name) => s3(caller, method, `/${ENV}/${name}${query}`, content) });
/** @type {(method: string, query: string, content?: Content) => Request} */
const onUpload = (method, query, content) => ({ prepare: multipart, send: (caller, { target }) => s3(caller, method, `${target}${query}`, content) });
/** @type {(query: string) => Request} */
const ofBucket = (query) => request('GET', `/${ENV}?${query}`);
/** A setting that no bucket has. @type {(query: string) => Request} */
const unset = (query) => ({ ...ofBucket(query), fails: /<Code>(NoSuch\w+(Policy|Configuration|Set)|\w+NotFoundError)</ });

/** @type {Record<string, Request>} */
const operations = {
  ListBuckets: { ...request('GET', '/'), shows: /<Name>prod</ },
  HeadBucket: request('HEAD', `/${ENV}`),
  GetBucketAcl: ofBucket('acl'),
  GetBucketCors: unset('cors'),
  GetBucketEncryption: unset('encryption'),
  GetBucketLifecycleConfiguration: unset('lifecycle'),
  GetBucketLocation: ofBucket('location'),
  GetBucketOwnershipControls: unset('ownershipControls'),
  GetBucketPolicy: unset('policy'),
  GetBucketReplication: unset('replication'),
  GetBucketTagging: unset('tagging'),
  GetBucketVersioning: ofBucket('versioning'),
  GetBucketWebsite: unset('website'),
  GetObjectLockConfiguration: unset('object-lock'),
  GetPublicAccessBlock: unset('publicAccessBlock'),
  ListMultipartUploads: ofBucket('uploads'),
  ListObjectVersions: ofBucket('versions&max-keys=1'),
  ListObjectsV2: ofBucket('list-type=2&max-keys=1'),
  ListObjects: ofBucket('max-keys=1'),
  DeleteObjects: { prepare: newFile, send: (caller, name) => s3(caller, 'POST', `/${ENV}?delete`, xml(`<Delete><Object><Key>${name}</Key></Object></Delete>`)) },
  PutBucketAcl: request('PUT', `/${ENV}?acl`, { headers: { 'x-amz-acl': 'private' } }),
  CreateBucket: { ...request('PUT', `/${ENV}`), fails: /BucketAlreadyOwnedByYou/ },
  DeleteBucket: { ...request('DELETE', `/${ENV}`), fails: /cannot be deleted/ },
  HeadObject: request('HEAD', FILE),
  GetObjectAttributes: request('GET', `${FILE}?attributes`, { headers: { 'x-amz-object-attributes': 'ETag' } }),
  GetObjectAcl: request('GET', `${FILE}?acl`),
  GetObjectTagging: request('GET', `${FILE}?tagging`),
  ListParts: onUpload('GET', ''),
  GetObject: { ...request('GET', FILE), shows },
  CreateMultipartUpload: onNewFile('POST', '?uploads'),
  CompleteMultipartUpload: {
    prepare: multipart,
    send: (caller, { target, etag }) => s3(caller, 'POST', target, xml(
      `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`)),
  },
  PutObjectAcl: onNewFile('PUT', '?acl', { headers: { 'x-amz-acl': 'private' } }),
  PutObjectTagging: onNewFile('PUT', '?tagging', xml('<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>')),
  UploadPartCopy: onUpload('PUT', '&partNumber=2', SOURCE),
  UploadPart: onUpload('PUT', '&partNumber=2', { body: 'new' }),
  CopyObject: onNewFile('PUT', '', SOURCE),
  'CopyObject, into another environment': { send: (caller) => s3(caller, 'PUT', `/other/${newName()}`, SOURCE) },
  PutObject: onNewFile('PUT', '', { body: 'new' }),
  PostObject: { send: postObject },
  DeleteObjectTagging: onNewFile('DELETE', '?tagging'),
  AbortMultipartUpload: onUpload('DELETE', ''),
  DeleteObject: onNewFile('DELETE', ''),
};

module.exports = Object.fromEntries(Object.entries(operations).map(([name, operation]) => [`S3 ${name}`, operation]));
