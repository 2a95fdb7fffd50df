'use strict';
// The clients of a cluster, and a round of work for each that must succeed at the cluster's public URL.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const path = require('node:path');
const { cleanups, createPhone, same, watching } = require('../clients/mini-program/client-phone');
const { createWx } = require('../clients/mini-program/wx');
const { startStandIn } = require('../wechat/stand-in');
const { run, scratch, write } = require('./programs');

/** @typedef {import('./cluster').Cluster} Cluster */

const APPID = 'wx00000000000001';
/** Above nginx's default limit of 1 MiB and its buffers. */
const LARGE_BYTES = 3 << 20;

// Otherwise node-sdk queries the vendor's metadata service.
process.env.TENCENTCLOUD = 'true';
const packages = createRequire(path.resolve(process.env.YUNBASE_NPM_DIR || path.join(__dirname, '../clients/js'), 'package.json'));

let names = 0;
const newName = () => `n${++names}`;

/** @param {Cluster} cluster */
const nodeSdk = ({ env, secretId, secretKey, url }) => packages('@cloudbase/node-sdk').init({ env, secretId, secretKey, serviceUrl: `${url}/admin` });

/** Registers a Mini Program whose users sign in through the stand-in for WeChat. @param {Cluster} cluster */
async function registerMiniProgram(cluster) {
  const wechat = await startStandIn({ apps: { [APPID]: 'app-secret' } });
  cleanups.push(wechat.close);
  await cluster.cli('auth', 'wechat', 'set', APPID, '--secret-file', write('app.secret', 'app-secret'), '--base-url', wechat.url);
}

/** Starts that Mini Program as a new user. @param {Cluster} cluster */
function launch({ url, env }) {
  const openid = `o-${newName()}`;
  const { client, wx } = createPhone({ wx: createWx({ appid: APPID, loginCode: () => openid }) });
  client.install({ url });
  wx.cloud.init({ env });
  return { wx, openid };
}

/**
 * Runs rclone with the remote `yb:`.
 * @param {Cluster} cluster
 * @param {string} endpoint
 * @param {string[]} words
 */
function rclone({ secretId, secretKey, caFile }, endpoint, ...words) {
  const remote = { type: 's3', provider: 'Other', endpoint, access_key_id: secretId, secret_access_key: secretKey, no_check_bucket: true };
  const config = write('rclone.conf', `[yb]\n${Object.entries(remote).map(([key, value]) => `${key} = ${value}\n`).join('')}`);
  return run('rclone', ['--config', config, '--retries', '1', '--low-level-retries', '1', ...(caFile ? ['--ca-cert', caFile] : []), ...words]);
}

/**
 * Asserts that a URL is under the public URL and serves `content`.
 * @param {Cluster} cluster
 * @param {string} url
 * @param {Buffer} content
 */
async function serves(cluster, url, content) {
  assert.ok(url.startsWith(`${cluster.url}/`), url);
  const response = await fetch(url);
  assert.equal(response.status, 200);
  assert.ok(content.equals(Buffer.from(await response.arrayBuffer())), `${url} has other content`);
}

/** A function that stores a file, reads it back, and returns its URL. */
const FILE_FUNCTION = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = async ({ name }) => {
  const { fileID } = await cloud.uploadFile({ cloudPath: name, fileContent: Buffer.from(name) });
  const { fileContent } = await cloud.downloadFile({ fileID });
  const { fileList } = await cloud.getTempFileURL({ fileList: [fileID] });
  return { openid: cloud.getWXContext().OPENID, content: fileContent.toString(), url: fileList[0].tempFileURL };
};`;

/** Creates what the rounds use. @param {Cluster} cluster */
async function prepare(cluster) {
  await cluster.cli('db', 'collection', 'create', 'notes');
  await Promise.all([registerMiniProgram(cluster), cluster.deploy({ store: { source: FILE_FUNCTION } })]);
}

/** @type {Record<string, (cluster: Cluster, s3Url: string) => Promise<void>>} */
const rounds = {
  async 'the Mini Program client'(cluster) {
    const { wx, openid } = launch(cluster);
    const [name, content] = [newName(), randomBytes(100000)];
    const notes = wx.cloud.database().collection('notes');
    const watch = watching(notes.where({ _openid: openid }));
    await watch.shows();
    await notes.add({ data: { _id: name } });
    await watch.shows(name);
    assert.deepEqual([...wx.phone.sockets].map(({ url }) => new URL(url).origin), [cluster.url.replace('https:', 'wss:')]);
    await watch.close();

    const { fileID } = await wx.cloud.uploadFile({ cloudPath: name, filePath: wx.phone.tempFile(content) });
    await serves(cluster, (await wx.cloud.getTempFileURL({ fileList: [fileID] })).fileList[0].tempFileURL, content);
    const { result } = await wx.cloud.callFunction({ name: 'store', data: { name: `${name}.txt` } });
    same(result, { openid, content: `${name}.txt`, url: result.url });
    await serves(cluster, result.url, Buffer.from(`${name}.txt`));
    for (const { url } of wx.phone.requests) assert.ok(url.startsWith(`${cluster.url}/`), url);
  },

  async 'node-sdk'(cluster) {
    const [app, name, content] = [nodeSdk(cluster), newName(), randomBytes(LARGE_BYTES)];
    const notes = app.database().collection('notes');
    await notes.add({ _id: name, text: '你好' });
    assert.deepEqual((await notes.doc(name).get()).data, [{ _id: name, text: '你好' }]);
    const { fileID } = await app.uploadFile({ cloudPath: name, fileContent: content });
    await serves(cluster, (await app.getTempFileURL({ fileList: [fileID] })).fileList[0].tempFileURL, content);
  },

  async 'the command line'(cluster) {
    const [name, content] = [newName(), randomBytes(LARGE_BYTES)];
    assert.match(await cluster.cli('env', 'list'), new RegExp(`"${cluster.env}"`));
    const document = JSON.stringify({ _id: name });
    await cluster.cli('db', 'insert', 'notes', document);
    assert.deepEqual(JSON.parse(await cluster.cli('db', 'find', 'notes', document)), { _id: name });
    await cluster.cli('storage', 'cp', write(name, content), `:${name}`);
    await cluster.cli('storage', 'cp', `:${name}`, `${name}.copy`);
    assert.ok(content.equals(fs.readFileSync(path.join(scratch, `${name}.copy`))));
    await serves(cluster, (await cluster.cli('storage', 'url', `:${name}`)).trim(), content);
  },

  async rclone(cluster, s3Url) {
    const [name, content] = [newName(), randomBytes(LARGE_BYTES)];
    const remote = `yb:${cluster.env}/${name}/图片 a+b.bin`;
    for (const words of [[write(name, content), remote, '--header-upload', 'X-Amz-Meta-Taken_by: ann'], [remote, `${name}.copy`]]) {
      const { status, stderr } = await rclone(cluster, s3Url, 'copyto', ...words);
      assert.equal(status, 0, stderr);
    }
    assert.ok(content.equals(fs.readFileSync(path.join(scratch, `${name}.copy`))));
  },
};

module.exports = { launch, nodeSdk, prepare, rclone, registerMiniProgram, rounds };
