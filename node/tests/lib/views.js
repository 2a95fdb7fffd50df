'use strict';
// The URLs that the Mini Program client makes from the result of `storage.getViewToken`.

const path = require('node:path');

/** @type {(name: string) => {url: (id: string, files: object) => string}} A WXS module is also valid JavaScript. */
const load = require;
const wxs = load(path.join(__dirname, '../../../client/js/dist/wx-cloud.wxs'));

/**
 * The path and query that open the file `name` with the token of `grant`, never with a view link.
 * @param {string} env
 * @param {string} name
 * @param {{token: string, key?: number[]}} grant
 */
const viewPath = (env, name, { token, key }) => wxs.url(`cloud://${env}/${name}`, { url: '', env, aliases: [], token, key });

module.exports = { viewPath };
