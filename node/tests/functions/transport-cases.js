'use strict';
// Runs inside a function: the same database requests and calls with any SDK, and an exact description of what each returns or throws.

const { subscribe } = require('node:diagnostics_channel');
const { inspect } = require('node:util');

let httpRequests = 0;
subscribe('http.client.request.start', () => (httpRequests += 1));

/** @param {unknown} value Shown with the classes and numbers that JSON would lose, and without what differs between any two runs. */
const describe = (value) => inspect(value, { depth: null, maxArrayLength: null, breakLength: Infinity, sorted: true })
  .replace(/requestI[dD]: '[^']+'/g, 'requestId');
/** @param {any} error */
const describeError = (error) => describe({ ...error, name: error?.constructor?.name, message: error?.message ?? error });

/**
 * @param {(settings?: {env?: string} & Record<string, unknown>) => any} connect
 * @param {string} name Of the collection.
 * @param {(data: object) => object} data `wx-server-sdk` takes `{data}` where the other takes the data.
 */
function cases(connect, name, data) {
  const db = connect();
  const [_, items] = [db.command, db.collection(name)];
  const values = {
    int: 7, negative: -7, zero: -0, fraction: 0.1, tiny: 5e-324, huge: 1e300, long: 2 ** 53 + 2, infinite: -Infinity, nan: NaN,
    text: '订单 "\\\n\u2028😀', nul: 'a\u0000b', looksTyped: '{"$numberInt":"1"}', empty: {}, nothing: null, flag: true,
    date: new Date(1700000000123), early: new Date(-1), list: [1, [2.5, new Date(0)], { deep: [] }],
    place: new db.Geo.Point(113.3, 23.1),
  };
  return {
    create: () => db.createCollection(name),
    createAgain: () => db.createCollection(name),
    add: () => Promise.all(Object.entries(values).map(([_id, value]) => items.add(data({ _id, value })))),
    duplicate: () => items.add(data({ _id: 'int' })),
    get: () => items.doc('date').get(),
    getMissing: () => items.doc('none').get(),
    all: () => items.get(),
    imported: () => db.collection('typed').get(),
    page: () => items.where({ value: _.gt(0) }).orderBy('value', 'desc').skip(1).limit(3).field({ value: true }).get(),
    pattern: () => items.where({ _id: db.RegExp({ regexp: '^N', options: 'i' }) }).count(),
    update: () => items.doc('int').update(data({ value: _.inc(1) })),
    readsItsWrite: () => items.doc('int').get(),
    wrongUpdate: () => items.doc('text').update(data({ value: _.inc(1) })),
    set: () => items.doc('new').set(data({ value: 1 })),
    aggregate: () => items.aggregate().match({ _id: _.in(['date', 'long', 'list']) }).sort({ _id: 1 }).end(),
    wrongStage: () => items.aggregate().project({ a: { $nothing: 1 } }).end(),
    large: async () => [await items.add(data({ _id: 'large', value: 'x'.repeat(1 << 20) })), (await items.where({ _id: 'large' }).get()).data[0].value.length],
    many: async () => (await Promise.all(Array.from({ length: 150 }, () => items.count()))).map(({ total }) => total),
    commit: () => db.runTransaction(async (/** @type {any} */ transaction) => {
      await transaction.collection(name).doc('int').update(data({ value: 100 }));
      return (await transaction.collection(name).doc('int').get()).data;
    }),
    rollback: async () => {
      const transaction = await db.startTransaction();
      await transaction.collection(name).doc('int').remove();
      await transaction.rollback();
      return items.doc('int').get();
    },
    remove: () => items.where({ value: _.lt(0) }).remove(),
    noCollection: () => db.collection('absent').get(),
    systemCollection: () => db.collection('_sys.users').get(),
    otherEnvironment: () => connect({ env: 'other' }).collection(name).count(),
    alias: () => connect({ env: 'former' }).collection(name).count(),
    noEnvironment: () => connect({ env: undefined }).collection(name).count(),
    returnsErrors: () => connect({ throwOnCode: false }).collection('absent').get(),
    wrongKey: () => connect({ secretId: 'a', secretKey: 'b' }).collection(name).count(),
  };
}

/** @param {(request: object, settings?: {env?: string} & Record<string, unknown>) => Promise<any>} callFunction */
function nestedCases(callFunction) {
  /** @type {(code: string, more?: object) => object} */
  const runs = (code, more) => ({ name: 'shared', data: { code, ...more } });
  return {
    callResult: () => callFunction(runs('({ sent }) => sent', { sent: [1.5, '订单\n😀', null, new Date(0)] })),
    callNothing: () => callFunction(runs('() => {}')),
    callContext: () => callFunction(runs('() => [cloud.getWXContext(), process.env.TCB_SOURCE]')),
    callThrows: () => callFunction(runs('() => Promise.reject(new Error("no"))')),
    callWithoutData: () => callFunction({ name: 'computes' }).then(({ result }) => typeof result),
    callMissing: () => callFunction({ name: 'absent' }),
    callVersion: () => callFunction({ ...runs('() => 1'), qualifier: '99' }),
    callLarge: () => callFunction(runs('({ text }) => text.length', { text: 'x'.repeat(1 << 20) })),
    callLargeResult: () => callFunction(runs('() => "x".repeat(2 << 20)')).then(({ result }) => result.length),
    callOtherEnvironment: () => callFunction(runs('() => 1'), { env: 'other' }),
    callReturnsErrors: () => callFunction({ name: 'absent' }, { throwOnCode: false }),
  };
}

/** @param {{sdk: string, transport: string, name: string}} event */
exports.main = async ({ sdk, transport, name }) => {
  process.env.DATABASE_TRANSPORT = transport;
  const [cloud, isWx] = [require(sdk), sdk.startsWith('wx-')];
  /** @type {Parameters<typeof cases>[0]} */
  const connect = (settings) => {
    const app = cloud.init({ env: isWx ? cloud.DYNAMIC_CURRENT_ENV : cloud.SYMBOL_CURRENT_ENV, ...settings });
    return isWx ? cloud.database({ env: settings?.env }) : app.database();
  };
  /** @type {Parameters<typeof nestedCases>[0]} */
  const callFunction = (request, settings) => {
    const app = cloud.init({ env: isWx ? cloud.DYNAMIC_CURRENT_ENV : cloud.SYMBOL_CURRENT_ENV, ...settings });
    return isWx ? cloud.callFunction({ ...request, config: settings }) : app.callFunction(request);
  };
  /** @type {[Record<string, string>, string[]]} */
  const [outcomes, overHttp] = [{}, []];
  for (const [title, run] of Object.entries({ ...nestedCases(callFunction), ...cases(connect, name, (data) => (isWx ? { data } : data)) })) {
    const before = httpRequests;
    const outcome = await (async () => run())().then(describe, (error) => `throws ${describeError(error)}`);
    outcomes[title] = outcome.replaceAll(name, 'NAME').replace(/[\w-]+-[\da-f]+_[\da-f]+/g, 'ID');
    if (httpRequests > before) overHttp.push(title);
  }
  return { outcomes, overHttp };
};
