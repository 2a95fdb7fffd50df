// Work other than single queries, on yunbase and MongoDB in turn: its time, its bytes, and what it costs the customers.
'use strict';

const { execFileSync, spawn } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { writeFunction } = require('../busy-day/project');
const { awaitIdle, cpuUs } = require('../load/cpu');
const { day } = require('../query-benchmark/data');
const { INDEXES, collections, openid, orderId, writeDump } = require('./data');
const { median, record, timed } = require('./measure');
const { compare, measureShape } = require('./queries');
const { PLANS, REPORT } = require('./shapes');

/**
 * @typedef {import('./main').Sides} Sides
 * @typedef {Sides['yunbase'] | Sides['mongodb']} Side
 */

const MIB = 2 ** 20;
const CUSTOMER_PAUSE_MS = 10;
const [CHANGES, HANDLERS, TRIGGER_WAIT_MS] = [5000, 8, 120_000];
const SETTLE_SECONDS_MAX = 20;
const COMMENTS = 4000;

/** @param {Side} side */
const writtenMib = ({ pids }) => Number(/^write_bytes: (\d+)/m.exec(fs.readFileSync(`/proc/${pids[0]}/io`, 'utf8'))?.[1]) / MIB;

/** @param {Side} side */
function folderMib({ folder }) {
  const sizes = fs.readdirSync(folder, { recursive: true }).map((name) => fs.statSync(`${folder}/${name}`, { throwIfNoEntry: false })?.blocks ?? 0);
  return (512 * sizes.reduce((sum, blocks) => sum + blocks)) / MIB;
}

/**
 * Waits for the writes that a database has put off.
 * @param {Side} side
 */
async function settle(side) {
  if ('flush' in side) await side.flush();
  else await awaitIdle(side.pids, SETTLE_SECONDS_MAX);
}

/**
 * Records the figures that `measure` returns for each side. A failure of yunbase is recorded in their place.
 * @param {Sides} sides
 * @param {string[]} works What each figure is.
 * @param {(side: Side) => Promise<number[]>} measure
 * @param {string} name The table of the report.
 */
async function onBoth({ yunbase, mongodb, orders }, works, measure, name = 'work') {
  const ours = await measure(yunbase).catch((/** @type {Error} */ error) => error);
  const theirs = await measure(mongodb);
  for (const [at, work] of works.entries()) {
    record(name, { orders, work, theirs: theirs[at], ...(ours instanceof Error ? { first_failure: ours.message } : { ours: ours[at] }) });
  }
}

/**
 * Runs bulk work while a customer places orders, and returns their median time and the seconds of the work.
 * @param {Side} side
 * @param {() => Promise<unknown>} bulk
 */
async function besideCustomer(side, bulk) {
  let isDone = false;
  /** @type {number[]} */
  const times = [];
  const buy = async () => {
    do {
      const documents = [{ _openid: openid(times.length), status: 'new', createdAt: new Date(), amount: 1 }];
      times.push((await timed(() => side.run({ op: 'insert', collection: 'purchases', documents }))).ms);
      await sleep(CUSTOMER_PAUSE_MS);
    } while (!isDone);
  };
  const [{ ms }] = await Promise.all([timed(bulk).finally(() => (isDone = true)), buy()]);
  return [median(times), ms / 1000];
}

/** @param {string} work */
const customerRows = (work) => [`${work}: a customer's write, ms`, `${work}: seconds`];

/** @type {(answer: unknown, expected: number) => void} */
function expectCount(answer, expected) {
  if (answer !== expected) throw new Error(`the count is ${answer} instead of ${expected}`);
}

/**
 * Handles each change as the trigger does, through a change stream. Resolves to a function that closes the stream.
 * @param {Sides['mongodb']} mongodb
 */
async function followInMongoDb(mongodb) {
  const stream = mongodb.database.collection('jobs').watch();
  // The driver opens the stream at the first read.
  await stream.tryNext();
  const lanes = Array.from({ length: HANDLERS }, () => Promise.resolve());
  const following = (async () => {
    for (let n = 0; n < CHANGES; n++) {
      const documents = [(await stream.next()).documentKey];
      lanes[n % HANDLERS] = lanes[n % HANDLERS].then(() => mongodb.run({ op: 'insert', collection: 'handled', documents }));
    }
    await Promise.all(lanes);
  })();
  return () => following.finally(() => stream.close());
}

/**
 * @param {Sides} sides
 * @param {string} collection
 */
async function createCollection({ yunbase, mongodb }, collection) {
  await yunbase.execute({ createCollection: { collection } });
  await mongodb.createIndexes(collection, [{ _openid: 1 }]);
}

/**
 * Changes one post many times.
 * @param {Sides} sides
 * @param {{work: string, post: object, times: number, update: () => object}} row
 */
async function changePost(sides, { work, post, times, update }) {
  await createCollection(sides, 'posts');
  await onBoth(sides, [`${work}: MiB written`, `${work}: growth of the folder, MiB`], async (side) => {
    await side.run({ op: 'insert', collection: 'posts', documents: [{ _id: work, ...post }] });
    await settle(side);
    const before = [writtenMib(side), folderMib(side)];
    for (let n = 0; n < times; n++) expectCount(await side.run({ op: 'update', collection: 'posts', filter: { _id: work }, update: update(), multi: false }), 1);
    await settle(side);
    return [writtenMib(side) - before[0], folderMib(side) - before[1]];
  }, 'large');
}

const comment = () => ({ _openid: openid(1), at: new Date(), text: randomBytes(90).toString('base64') });

/** @type {Record<string, (sides: Sides) => Promise<void>>} Each needs new folders, in which no compaction of earlier work frees space. */
const LARGE = {
  comments: (sides) => changePost(sides, { work: '4,000 comments on one post', post: {}, times: COMMENTS, update: () => ({ $push: { comments: comment() } }) }),
  increments: (sides) => changePost(sides, {
    work: '50 increments beside 10,000 items', post: { items: Array.from({ length: 10_000 }, comment) }, times: 50, update: () => ({ $inc: { views: 1 } }),
  }),
};

/** @type {Record<string, (sides: Sides) => Promise<void>>} The rows in the order in which they run. */
const WORK = {
  async plans(sides) {
    for (const shape of PLANS) {
      const result = await measureShape(sides, shape);
      record('work', { orders: sides.orders, ...result, work: `${result.work}, ms` });
    }
  },

  async busy(sides) {
    // A loop also ends if this process is killed.
    const loops = [0, 1].map(() => spawn('sh', ['-c', `while kill -0 ${process.pid}; do :; done`], { stdio: 'ignore' }));
    const result = await compare(sides, REPORT).then(([ours, theirs]) => ({ ours, theirs }), (error) => ({ first_failure: error.message }));
    for (const loop of loops) loop.kill();
    record('work', { orders: sides.orders, work: 'sales by day beside two busy loops, ms', ...result });
  },

  async trigger(sides) {
    const project = `${sides.work}/trigger`;
    writeFunction(project, 'handle', "const result = await db.collection('handled').add({ data: { _id: event.DocumentId } });");
    fs.writeFileSync(`${project}/handle/config.json`, JSON.stringify({ triggers: [{ name: 'jobs', type: 'change', collection: 'jobs' }] }));
    await sides.yunbase.cli('deploy', project);
    await onBoth(sides, ['a trigger handles 5,000 changes, seconds'], async (side) => {
      const close = 'flush' in side ? await followInMongoDb(side) : undefined;
      const began = performance.now();
      for (let first = 0; first < CHANGES; first += 100) {
        await side.run({ op: 'insert', collection: 'jobs', documents: Array.from({ length: 100 }, (_, n) => ({ _id: orderId(first + n) })) });
      }
      const handled = () => side.run({ op: 'count', collection: 'handled', filter: {} });
      while (await handled() < CHANGES && performance.now() - began < TRIGGER_WAIT_MS) await sleep(50);
      expectCount(await handled(), CHANGES);
      await close?.();
      return [(performance.now() - began) / 1000];
    });
  },

  async backup(sides) {
    const repository = `${sides.work}/backup`;
    await onBoth(sides, ["a backup: the server's CPU seconds", "a backup after 100 changes: the server's CPU seconds"], async (side) => {
      const backUp = async () => {
        await settle(side);
        const before = cpuUs(side.pids);
        await ('tool' in side ? side.tool('mongodump', '--out', repository) : side.cli('backup', 'create', '--repo', repository));
        return (cpuUs(side.pids) - before) / 1e6;
      };
      const first = await backUp();
      const ids = Array.from({ length: 100 }, (_, n) => orderId(sides.orders - 1 - n * (sides.orders / 200)));
      await side.run({ op: 'update', collection: 'orders', filter: { _id: { $in: ids } }, update: { $inc: { amount: 1 } } });
      const second = await backUp();
      fs.rmSync(repository, { recursive: true });
      return [first, second];
    });
  },

  async import(sides) {
    const [dump, count] = [`${sides.work}/more`, sides.orders / 5];
    writeDump(dump, { archive: collections(count).orders });
    await onBoth(sides, customerRows('importing a fifth as many orders'), async (side) => {
      await side.createIndexes('archive', INDEXES.orders);
      const figures = await besideCustomer(side, () => side.importFile('archive', `${dump}/archive.bson`));
      expectCount(await side.run({ op: 'count', collection: 'archive', filter: {} }), count);
      await settle(side);
      return figures;
    });
  },

  async update(sides) {
    await onBoth(sides, [...customerRows('updating all orders'), 'updating all orders: MiB written'], async (side) => {
      const [before, count] = [writtenMib(side), await side.run({ op: 'count', collection: 'orders', filter: {} })];
      const figures = await besideCustomer(side, () => side.runBulk({ op: 'update', collection: 'orders', filter: {}, update: { $set: { currency: 'CNY' } } }));
      await settle(side);
      expectCount(await side.run({ op: 'count', collection: 'orders', filter: { currency: 'CNY' } }), count);
      return [...figures, writtenMib(side) - before];
    });
  },

  async delete(sides) {
    /** @type {import('../query-benchmark/shapes').Query} */
    const oldest = { op: 'find', collection: 'orders', filter: {}, sort: { createdAt: 1 }, limit: 20 };
    // Earlier rows may have removed the first days.
    const [{ createdAt }] = await sides.mongodb.run(oldest);
    const filter = { createdAt: { $lt: new Date(+createdAt + +day(36.5) - +day(0)) } };
    await onBoth(sides, customerRows('removing the oldest tenth'), (side) => besideCustomer(side, () => side.runBulk({ op: 'remove', collection: 'orders', filter })));
    record('work', { orders: sides.orders, ...await measureShape(sides, ['the oldest 20 orders after that, ms', () => oldest]) });
  },

  async index(sides) {
    await onBoth(sides, customerRows('building an index'), async (side) => {
      await settle(side);
      return besideCustomer(side, () => side.createIndexes('orders', [{ storeId: 1, amount: 1 }]));
    });
  },
};

/**
 * Loads both databases at once, and records the bytes that this took.
 * @param {Sides} sides
 */
async function load(sides) {
  const { yunbase, mongodb, orders } = sides;
  const dump = `${sides.work}/dump`;
  writeDump(dump, collections(orders));
  await Promise.all([yunbase, mongodb].map((side) => side.load(dump, INDEXES).then(() => settle(side))));
  record('work', { orders, work: 'importing the shop: MiB written', ours: writtenMib(yunbase), theirs: writtenMib(mongodb) });
  fs.rmSync(dump, { recursive: true });
  for (const collection of ['purchases', 'jobs', 'handled', 'archive']) await createCollection(sides, collection);
  execFileSync('sync', ['--file-system', sides.work]);
}

module.exports = { LARGE, WORK, load };
