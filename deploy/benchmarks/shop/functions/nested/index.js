// Returns the caller's newest orders, which it gets from another function.
'use strict';

/** @type {(name: string) => any} The node provides the package. */
const load = require;
const cloud = load('wx-server-sdk');

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });

exports.main = async () => (await cloud.callFunction({ name: 'newest' })).result;
