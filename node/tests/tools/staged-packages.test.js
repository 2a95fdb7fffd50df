'use strict';
// The packages that a deploy stages in the environment's storage are not the app's files.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { cli, createEnv, deploy, launch } = require('../clients/mini-program/client-harness');

const usage = async () => (await cli('storage', 'usage')).map(({ files, deleted_files }) => [files, deleted_files])[0];

test('a deploy, a failed one and a repeated one leave no files and no deleted files', async () => {
  await createEnv();
  const store = `async () => {
    const cloud = require('wx-server-sdk');
    cloud.init();
    return (await cloud.uploadFile({ cloudPath: 'a.txt', fileContent: Buffer.from('a') })).fileID;
  }`;
  await deploy({ store });
  assert.deepEqual(await usage(), [0, 0]);
  await assert.rejects(deploy({ store: '(() => { throw new Error("fails at startup"); })()' }), /fails at startup/);
  assert.deepEqual(await usage(), [0, 0]);
  await deploy({ store });
  await deploy({ store, other: '() => 1' });
  assert.deepEqual(await usage(), [0, 0]);

  await cli('storage', 'rm', (await launch().cloud.callFunction({ name: 'store' })).result);
  assert.deepEqual(await usage(), [0, 1]);
});
