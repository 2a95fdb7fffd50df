// The time of one operation with few and with many files, watches, users and functions. A cost that grows with size shows as a ratio above 1.
'use strict';

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { writeFunction } = require('../busy-day/project');
const { awaitIdle } = require('../load/cpu');
const { signIn } = require('../load/shop');
const { fileUrl, signInUsers } = require('../load/users');
const { medianMs, record } = require('./measure');
const { Watches } = require('./watches');

/** @typedef {import('../query-benchmark/yunbase').Yunbase} Yunbase */

const FILE_BYTES = 1000;
/** Without these rounds, the first size would pay for the compilation of the client. */
const WARM_UP_MS = 300;

/**
 * Measures the operations at each size.
 * @param {Yunbase} yunbase
 * @param {string} things
 * @param {number[]} sizes
 * @param {(from: number, to: number) => Promise<unknown>} grow
 * @param {Record<string, (n: number) => Promise<unknown>>} operations Each call gets a new number.
 */
async function atSizes(yunbase, things, sizes, grow, operations) {
  let calls = 0;
  for (const [at, size] of sizes.entries()) {
    await grow(sizes[at - 1] ?? 0, size);
    await awaitIdle(yunbase.pids, 5);
    for (const [work, operation] of Object.entries(operations)) {
      for (const until = performance.now() + WARM_UP_MS, first = calls; performance.now() < until && calls - first < 50;) await operation(calls++);
      record('growth', { work, things, size, ms: await medianMs(() => operation(calls++)) });
    }
  }
}

/**
 * @param {string} folder
 * @param {number} from
 * @param {number} to
 */
function writeFiles(folder, from, to) {
  fs.mkdirSync(folder, { recursive: true });
  for (let n = from; n < to; n++) fs.writeFileSync(`${folder}/${n}.bin`, randomBytes(FILE_BYTES));
}

/** @type {Record<string, (yunbase: Yunbase, work: string) => Promise<void>>} */
const GROWTH = {
  async files(yunbase, work) {
    const [user, { env }, folder] = [await signIn(yunbase, 0), yunbase.dev, `${work}/files`];
    /** @type {(action: string, members: object) => Promise<any>} */
    const act = async (action, members) => (await yunbase.request('/web', '', { action, env, access_token: user.token, ...members })).data;
    /** @param {number} n */
    const upload = async (n) => {
      const { fileId, token } = await act('storage.getUploadMetadata', { path: `files/new-${n}.bin` });
      const body = new FormData();
      body.set('file', new Blob([randomBytes(FILE_BYTES)]));
      const response = await fetch(`${yunbase.url}/storage/${env}/files/new-${n}.bin`, { method: 'POST', headers: { authorization: token }, body });
      assert.ok(response.ok, await response.text());
      return fileId;
    };
    await atSizes(yunbase, 'files', [100, 10_000], (from, to) => {
      writeFiles(folder, from, to);
      return yunbase.cli('storage', 'sync', folder, ':files/', '--jobs', '64');
    }, {
      'upload a file and delete it': async (n) => {
        assert.equal((await act('storage.batchDeleteFile', { fileid_list: [await upload(n)] })).delete_list[0].code, 'SUCCESS');
      },
      'get a URL and download the file': async (n) => {
        assert.deepEqual(Buffer.from(await (await fetch(await fileUrl(yunbase, user, `files/${n % 100}.bin`))).arrayBuffer()), fs.readFileSync(`${folder}/${n % 100}.bin`));
      },
      '`storage ls` of 20 files': async () => assert.match(await yunbase.cli('storage', 'ls', ':files/', '--limit', '20'), /10\.bin/),
      '`storage ls` of the folder above': async () => assert.match(await yunbase.cli('storage', 'ls'), /files\//),
    });
  },

  async watches(yunbase) {
    /** @type {Record<string, (n: number) => object>} Each collection has half of the watches. */
    const filters = { rooms: (to) => ({ to }), chats: (n) => ({ $or: [{ from: n }, { to: n }] }) };
    for (const collection of Object.keys(filters)) {
      await yunbase.execute({ createCollection: { collection } });
      await yunbase.execute({ setAccess: { collection, access: { mode: 'READONLY' } } });
    }
    const watches = new Watches(yunbase, await signIn(yunbase, 0));
    /** @param {string} collection */
    const deliver = (collection) => () => Promise.all([
      watches.nextEvent(`${collection}-0`),
      yunbase.run({ op: 'update', collection, filter: { _id: 'first' }, update: { $inc: { messages: 1 } }, multi: false }),
    ]);
    for (const collection of Object.keys(filters)) await yunbase.run({ op: 'insert', collection, documents: [{ _id: 'first', to: 0 }] });
    await atSizes(yunbase, 'watches', [100, 10_000], async (from, to) => {
      for (let n = from / 2; n < to / 2; n++) {
        for (const [collection, filter] of Object.entries(filters)) await watches.open(`${collection}-${n}`, collection, filter(n));
      }
    }, {
      'open a watch': (n) => watches.open(`more-${n}`, 'rooms', filters.rooms(-1 - n)),
      'a write reaches its one watch, by equality': deliver('rooms'),
      'a write reaches its one watch, by `$or`': deliver('chats'),
    }).finally(() => watches.close());
  },

  async 'sign-in'(yunbase) {
    const sizes = [100, 5000];
    await atSizes(yunbase, 'users', sizes, (from, to) => signInUsers(yunbase, to - from, (node, n) => signIn(node, from + n)), {
      'a new user signs in': (n) => signIn(yunbase, sizes[1] + n),
      'a user signs in again': (n) => signIn(yunbase, n % sizes[0]),
    });
  },

  async deploys(yunbase, work) {
    const [user, project] = [await signIn(yunbase, 0), `${work}/functions`];
    const deploy = () => yunbase.cli('deploy', project);
    /** @type {(name: string, value: number) => Promise<void>} */
    const call = async (name, value) => assert.equal((await yunbase.request(`/v1/functions/${name}`, user.token, {})).result, value);
    await atSizes(yunbase, 'functions', [2, 50], (from, to) => {
      for (let n = from; n < to; n++) writeFunction(project, `f${n}`, `const result = ${n};`);
      return deploy();
    }, {
      'call a function': () => call('f1', 1),
      'deploy no change': deploy,
      'deploy a change of one function, and call it': async (n) => {
        writeFunction(project, 'f0', `const result = ${n};`);
        await deploy();
        await call('f0', n);
      },
    });
  },
};

module.exports = { GROWTH, writeFiles };
