'use strict';
// The requests for files on the HTTP port: the actions of `/admin` and `/web`, `/v1/storages`, and the URLs that they give out.

const { viewPath } = require('../../lib/views');
const { until } = require('../../lib/wait');
const { ENV, admin, form, get, post, send, web } = require('../client');
const { must } = require('../outcome');
const { OPENID, SHOWS_SECRET: shows, callers, disable, inOwnEnvironment, manage, newFile, newKey, newName, newWechatUser } = require('../shop');

/** @typedef {import('../client').Caller} Caller */
/** @typedef {import('../outcome').Request} Request */

/** @param {string} name */
const idOf = (name) => `cloud://${ENV}.${ENV}/${name}`;
const FILE = idOf('id.gif');
const copy = () => ({ srcPath: 'id.gif', dstPath: newName() });
/** @param {string} target */
const storages = (target) => `/v1/storages/${target}?env=${ENV}`;

/** @type {Record<string, Request>} */
const actions = {};
for (const [route, act] of /** @type {const} */ ([['/admin', admin], ['/web', web]])) {
  /** @type {(action: string, members: (prepared: any) => object, more?: Partial<Request>) => void} */
  const add = (action, members, more) => {
    actions[`${route} storage.${action}`] = { send: (caller, prepared) => act(caller, `storage.${action.split(',')[0]}`, members(prepared)), ...more };
  };
  add('getUploadMetadata', () => ({ path: newName() }));
  add("getUploadMetadata, replacing a user's file", () => ({ path: 'id.gif' }));
  add('batchGetDownloadUrl', () => ({ file_list: [FILE] }));
  add('batchDeleteFile', (name) => ({ fileid_list: [idOf(name)] }), { prepare: newFile });
  add('batchCopyFile', () => ({ file_list: [copy()] }));
  add('getFileAuthority', () => ({ file_list: [{ type: 'READ', path: 'id.gif' }], openId: OPENID }));
  // A key gets past authorization, and is then told to use a signed URL.
  add('getViewToken', () => ({ signs: true }), { fails: /view tokens are for end users/ });
}

/** A caller that gets no view token tries its credential. @param {Caller} caller @param {string} name */
async function viewUrl(caller, name) {
  const grant = (await inOwnEnvironment(caller, 'storage.getViewToken', { signs: true })).json.data;
  return grant?.token ? viewPath(ENV, name, grant) : `/storage/${ENV}/${name}?viewer=${grant?.token ?? caller.token}`;
}
/** @type {(caller: Caller) => Promise<{url: string, token: string}>} */
const uploadUrl = async (caller) => (await must(web(caller, 'storage.getUploadMetadata', { path: newName() }))).data;
/** @type {(caller: Caller, upload: {url: string, token: string}) => ReturnType<typeof send>} */
const put = (caller, { url, token }) => send(caller, 'PUT', url, { body: 'new', headers: { authorization: token } });
const signedUrl = (lifeS = 600) => manage('Storage/Link', { env: ENV, path: 'id.gif', lifeS });
const lastingLink = async () => (await manage('FileLinks/GetLastingLinks', { env: 'gallery', paths: ['id.gif'] })).links[0];
const signUpload = async () => (await must(post(callers.wechat, storages(`object/upload/sign/${ENV}/${newName()}`)))).fullURL;
const STORAGE = '/storage/{env}/{*path}';

/** @type {Record<string, Request>} */
const others = {
  '/v1/storages getObjectsUploadInfo': { send: (caller) => post(caller, storages('get-objects-upload-info'), [{ objectId: newName() }]) },
  '/v1/storages getObjectsDownloadInfo': { send: (caller) => post(caller, storages('get-objects-download-info'), [{ cloudObjectId: FILE }]) },
  '/v1/storages deleteObjects': { prepare: newFile, send: (caller, name) => post(caller, storages('delete-objects'), [{ cloudObjectId: idOf(name) }]) },
  '/v1/storages copyObjects': { send: (caller) => post(caller, storages('copy-objects'), [copy()]) },
  '/v1/storages listBuckets': { send: (caller) => get(caller, storages('bucket')) },
  '/v1/storages getBucket': { send: (caller) => get(caller, storages(`bucket/${ENV}`)) },
  '/v1/storages changeBucket': { send: (caller) => post(caller, storages('bucket'), { name: 'more' }), fails: /exactly one bucket/ },
  '/v1/storages listObjects': { send: (caller) => post(caller, storages(`object/list/${ENV}`), { prefix: 'id' }), shows: /id\.gif/ },
  '/v1/storages getObjectInfo': { send: (caller) => get(caller, storages(`object/info/${ENV}/id.gif`)) },
  '/v1/storages removeObjects': { prepare: newFile, send: (caller, name) => send(caller, 'DELETE', storages(`object/${ENV}`), { body: { prefixes: [name] } }) },
  '/v1/storages copyObject': { send: (caller) => post(caller, storages('object/copy'), { bucketId: ENV, sourceKey: 'id.gif', destinationKey: newName() }) },
  '/v1/storages moveObject': {
    prepare: newFile,
    send: (caller, sourceKey) => post(caller, storages('object/move'), { bucketId: ENV, sourceKey, destinationKey: newName() }),
  },
  '/v1/storages signObjects': { send: (caller) => post(caller, storages(`object/sign/${ENV}/id.gif`), { expiresIn: 60 }) },
  '/v1/storages signObjects, a list': {
    send: (caller) => post(caller, storages(`object/sign/${ENV}`), { expiresIn: 60, paths: ['id.gif'] }),
    shows: /"fullSignedURL":"/,
  },
  '/v1/storages signUpload': { send: (caller) => post(caller, storages(`object/upload/sign/${ENV}/${newName()}`)) },
  '/v1/storages uploadObject': { send: (caller) => post(caller, storages(`object/${ENV}/${newName()}`), 'new') },
  "/v1/storages uploadObject, replacing a user's file": { prepare: newFile, send: (caller, name) => send(caller, 'PUT', storages(`object/${ENV}/${name}`), { body: 'new' }) },
  '/v1/storages uploadSignedObject': { prepare: signUpload, send: (caller, url) => send(caller, 'PUT', url, { body: 'new' }) },
  '/v1/storages uploadSignedObject, the token of another path': {
    prepare: signUpload,
    send: (caller, url) => send(caller, 'PUT', url.replace('?', '.other?'), { body: 'new' }),
    control: '/v1/storages uploadSignedObject',
  },
  '/v1/storages downloadObject': { send: (caller) => get(caller, storages(`object/${ENV}/id.gif`)), shows },
  '/v1/storages downloadObject, HEAD': { send: (caller) => send(caller, 'HEAD', storages(`object/${ENV}/id.gif`)) },
  '/v1/storages downloadPublicObject, under `open`': { send: (caller) => get(caller, '/v1/storages/object/public/other/id.gif'), shows },
  '/v1/storages downloadPublicObject': {
    send: (caller) => get(caller, '/v1/storages/object/public/gallery/id.gif'),
    shows,
    control: '/v1/storages downloadPublicObject, under `open`',
  },

  [`${STORAGE}, unsigned under \`open\``]: { send: (caller) => get(caller, '/storage/other/id.gif'), shows },
  [`${STORAGE}, unsigned`]: { send: (caller) => get(caller, '/storage/gallery/id.gif'), shows, control: `${STORAGE}, unsigned under \`open\`` },
  [`${STORAGE}, signed`]: { prepare: signedUrl, send: (caller, { pathAndQuery }) => get(caller, pathAndQuery), shows },
  [`${STORAGE}, signed for another environment`]: {
    prepare: signedUrl,
    send: (caller, { pathAndQuery }) => get(caller, pathAndQuery.replace(ENV, 'gallery')),
    shows,
    control: `${STORAGE}, signed`,
  },
  [`${STORAGE}, signed and expired`]: {
    prepare: () => signedUrl(2),
    send: (caller, { pathAndQuery }) => get(caller, pathAndQuery),
    revoke: ({ untilS }) => until(() => Date.now() > (untilS + 1) * 1000),
    shows,
  },
  [`${STORAGE}, a lasting link`]: { prepare: lastingLink, send: (caller, link) => get(caller, link), shows },
  [`${STORAGE}, a lasting link of another environment`]: {
    prepare: lastingLink,
    send: (caller, link) => get(caller, link.replace('gallery', ENV)),
    shows,
    control: `${STORAGE}, a lasting link`,
  },
  [`${STORAGE}, the caller's view token`]: { send: async (caller) => get(caller, await viewUrl(caller, 'id.gif')), shows },
  [`${STORAGE}, the view token of a user disabled since`]: {
    async prepare() {
      const [user, name] = [await newWechatUser(), newName()];
      await must(post(user, storages(`object/${ENV}/${name}`), 'new', { 'cache-control': 'max-age=3600' }));
      return { user, url: await viewUrl(user, name) };
    },
    send: (caller, { url }) => get(caller, url),
    revoke: ({ user }) => disable(user),
  },
  [`${STORAGE}, PUT with a ticket`]: { prepare: () => uploadUrl(callers.wechat), send: put },
  [`${STORAGE}, POST with a ticket`]: {
    prepare: () => uploadUrl(callers.wechat),
    send: (caller, { url, token }) => send(caller, 'POST', url, form({ Signature: token, 'x-cos-security-token': token, file: 'new' })),
  },
  [`${STORAGE}, PUT without a ticket`]: {
    send: (caller) => send(caller, 'PUT', `/storage/${ENV}/${newName()}`, { body: 'new' }),
    control: `${STORAGE}, PUT with a ticket`,
  },
  [`${STORAGE}, the ticket of a key deleted since`]: {
    async prepare() {
      const key = await newKey(ENV);
      return { key, upload: await uploadUrl(key) };
    },
    send: (caller, { upload }) => put(caller, upload),
    revoke: ({ key }) => manage('Cluster/DeleteKey', { secretId: key.account.secretId }),
  },
};

module.exports = { ...actions, ...others };
