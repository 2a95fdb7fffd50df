'use strict';
// Transactions inside a function that brings its own node-sdk.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { OUTCOME, OUTCOME_OF_NODE_SDK_3, provokeConflicts } = require('../clients/js/conflicts');
const { newUser } = require('./callers');
const { call, collection, deploy, newFunction } = require('./harness');

const source = `const tcb = require('@cloudbase/node-sdk');
const app = tcb.init({ env: tcb.SYMBOL_CURRENT_ENV });
exports.main = async ({ name, uid }) => [await (${provokeConflicts})(app.database(), name), (await app.auth().getEndUserInfo(uid)).userInfo.uuid];`;

for (const [ids, version, outcome] of [['TX02', '3.18.3', OUTCOME_OF_NODE_SDK_3], ['LS03', '4.2.3', OUTCOME]]) {
  test(`${ids} AU20: node-sdk ${version} retries conflicts, reports a duplicate _id and looks up a user`, async () => {
    const [name, { uid, token }] = [newFunction(), await newUser()];
    deploy({ [name]: { source, timeout: 60, dependencies: { '@cloudbase/node-sdk': version } } });
    assert.deepEqual(await call(name, { name: (await collection()).collectionName, uid }, { token }), [outcome, uid]);
  });
}
