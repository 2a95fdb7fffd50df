// A phone with the real Mini Program client, for uploads and watches.
'use strict';

const fs = require('node:fs');
const vm = require('node:vm');
const { createWx } = require('../../../node/tests/clients/mini-program/wx');
const { APP } = require('./shop');

const loadClient = vm.compileFunction(fs.readFileSync(`${__dirname}/../../../client/js/dist/wx-cloud.js`, 'utf8'), ['module', 'exports', 'wx']);

class Device {
  /** @type {{_id: string, stock: number}[]} What its lasting watch shows. */
  items = [];
  /** @type {string | undefined} */
  watchError;

  /**
   * @param {string[]} urls
   * @param {string} env
   * @param {string} openid
   */
  constructor(urls, env, openid) {
    this.wx = createWx({ appid: APP.appid, loginCode: () => openid });
    /** @type {{exports: any}} */
    const client = { exports: {} };
    loadClient(client, client.exports, this.wx);
    client.exports.install({ urls });
    this.wx.cloud.init({ env });
    this.collection = this.wx.cloud.database().collection('items');
    this.collection.where({}).watch({
      onChange: (/** @type {any} */ { docs }) => (this.items = docs),
      onError: (/** @type {any} */ { errMsg }) => (this.watchError = errMsg),
    });
  }

  /**
   * Watches an item until the first snapshot, and returns its documents.
   * @param {string} _id
   */
  async glance(_id) {
    /** @type {any} */
    let watch;
    return (await new Promise((onChange, onError) => {
      watch = this.collection.where({ _id }).watch({ onChange, onError });
      setTimeout(onError, 60_000, new Error('no snapshot within a minute'));
    }).finally(() => watch.close())).docs;
  }

  /**
   * @param {string} cloudPath
   * @param {Buffer} content
   * @returns {Promise<string>} The file's id.
   */
  async upload(cloudPath, content) {
    const { phone, cloud } = this.wx;
    phone.requests.length = 0;
    const filePath = phone.tempFile(content);
    return (await cloud.uploadFile({ cloudPath, filePath }).finally(() => fs.rmSync(filePath))).fileID;
  }

  /** @param {string} fileID */
  async thumbnail(fileID) {
    const [{ tempFileURL }] = (await this.wx.cloud.getTempFileURL({ fileList: [fileID] })).fileList;
    const response = await fetch(`${tempFileURL}${tempFileURL.includes('?') ? '&' : '?'}imageView2/1/w/200/h/200/format/webp`);
    if (!response.ok) throw new Error(await response.text());
    return Buffer.from(await response.arrayBuffer());
  }

  /**
   * Downloads a file and deletes it.
   * @param {string} fileID
   */
  async take(fileID) {
    const { tempFilePath } = await this.wx.cloud.downloadFile({ fileID });
    const content = fs.readFileSync(tempFilePath);
    fs.rmSync(tempFilePath);
    const [deleted] = (await this.wx.cloud.deleteFile({ fileList: [fileID] })).fileList;
    if (deleted.status !== 0) throw new Error(deleted.errMsg);
    return content;
  }
}

module.exports = { Device };
