'use strict';
// The requests for documents: the actions of `/admin` and `/web`, `/v1/database`, and watches on `/realtime`.

const { on, once } = require('node:events');
const { createRequire } = require('node:module');
const path = require('node:path');
const { ENV, PORTS, admin, get, send, web } = require('../client');
const { must, succeeded } = require('../outcome');
const { OPENID, SECRET, SHOWS_SECRET: shows, callers, disable, inOwnEnvironment, newName, newOrder, newWechatUser } = require('../shop');

/** @typedef {import('../client').Caller} Caller */
/** @typedef {import('../client').Reply} Reply */
/** @typedef {import('../outcome').Request} Request */

const packages = createRequire(path.resolve(process.env.YUNBASE_NPM_DIR || path.join(__dirname, '../../clients/js'), 'package.json'));
const WebSocket = packages('ws');

const REST = '/v1/database/instances/(default)/databases/(default)';
const FIRST = { _id: 'first' };
const INCREMENT = { $inc: { count: 1 } };
const COUNTED = /"total":(\{"\$number\w+":")?1/;
const UPDATED = /"updated":("\{\\"\$numberInt\\":\\")?1/;
const DELETED = /"deleted":"?1/;

/** @type {Record<string, Request>} */
const requests = {};

/**
 * Runs a step in a transaction of the caller. A caller who cannot begin one uses that of the WeChat user or of the key.
 * @param {typeof web} act Begins and ends it.
 * @param {string} holder
 * @param {(caller: Caller, id: string, prepared: any) => Promise<Reply>} step
 * @returns {Request['send']}
 */
const inTransaction = (act, holder, step) => async (caller, prepared) => {
  const own = await act(caller, 'database.startTransaction');
  const owner = succeeded(own) ? caller : callers[holder];
  const { transactionId } = owner === caller ? own.json : await must(act(owner, 'database.startTransaction'));
  const reply = await step(caller, transactionId, prepared);
  await act(owner, 'database.abortTransaction', { transactionId });
  return reply;
};

for (const [route, act, holder] of /** @type {const} */ ([['/admin', admin, 'key'], ['/web', web, 'wechat']])) {
  /** @type {(action: string, members: (prepared: any) => object, more?: Partial<Request>) => void} */
  const add = (action, members, more) => {
    const name = `database.${action.split(',')[0]}`;
    requests[`${route} database.${action}`] = { send: (caller, prepared) => act(caller, name, { collectionName: 'orders', ...members(prepared) }), ...more };
  };
  /** @type {typeof add} */
  const addStep = (action, members, more) => add(action, members, {
    send: inTransaction(act, holder, (caller, transactionId, prepared) => (
      act(caller, `database.${action}`, { collectionName: 'orders', transactionId, ...members(prepared) }))),
    ...more,
  });

  add('addCollection', () => ({ collectionName: newName() }));
  for (const action of ['insertDocument', 'addDocument']) add(action, () => ({ data: { note: 'new' } }));
  for (const action of ['getDocument', 'queryDocument']) add(action, () => ({ query: FIRST }), { shows });
  for (const action of ['calculateDocument', 'countDocument']) add(action, () => ({ query: FIRST }), { shows: COUNTED });
  for (const action of ['modifyDocument', 'updateDocument']) add(action, () => ({ query: FIRST, data: INCREMENT, merge: true }), { shows: UPDATED });
  add('modifyAndReturnDoc', () => ({ query: FIRST, data: INCREMENT }), { shows });
  for (const action of ['removeDocument', 'deleteDocument']) add(action, (_id) => ({ query: { _id } }), { prepare: newOrder, shows: DELETED });
  for (const action of ['aggregateDocuments', 'aggregate']) {
    add(action, () => ({ stages: [{ stageKey: '$match', stageValue: JSON.stringify(FIRST) }] }), { shows });
  }
  add('startTransaction', () => ({}));
  for (const action of ['commitTransaction', 'abortTransaction']) addStep(action, () => ({}));
  addStep('getInTransaction', () => FIRST, { shows });
  addStep('insertDocInTransaction', () => ({ data: { note: 'new' } }));
  addStep('updateDocInTransaction', (_id) => ({ _id, data: INCREMENT }), { prepare: newOrder, shows: UPDATED });
  addStep('deleteDocInTransaction', (_id) => ({ _id }), { prepare: newOrder, shows: DELETED });
  if (route === '/web') {
    add('getDocument, ADMINWRITE', () => ({ collectionName: 'goods', query: FIRST }), { shows });
    add('insertDocument, ADMINWRITE', () => ({ collectionName: 'goods', data: { note: 'new' } }));
    add('getDocument, ADMINONLY', () => ({ collectionName: 'ledger', query: FIRST }), { shows });
  }
}

/** @type {(caller: Caller, method: string, target: string, body?: object) => Promise<Reply>} */
const rest = (caller, method, target, body = {}) => send(caller, method, `${REST}/${target}?env=${ENV}`, { body });
/** @type {(target: string, query?: string) => Request['send']} */
const read = (target, query = '') => (caller) => get(caller, `${REST}/collections/${target}?env=${ENV}${query}`);
const ORDERS = 'collections/orders/documents';
const ONLY_FIRST = `&query=${encodeURIComponent(JSON.stringify(FIRST))}`;
/** Another user's document is reported as absent. */
const ABSENT = /DOCUMENT_NOT_FOUND/;
/** Begins or aborts a transaction. @type {typeof web} */
const overRest = (caller, _, members) => rest(caller, 'POST', members ? `transactions/${Object.values(members)[0]}/rollback` : 'transactions');
/** @type {(end: string) => Request} */
const ending = (end) => ({ send: inTransaction(overRest, 'wechat', (caller, id) => rest(caller, 'POST', `transactions/${id}/${end}`)) });

/**
 * The reply to a watch: the refusal of the login, or the first event.
 * @param {string} signStr
 * @param {string} collName
 * @returns {Promise<Reply>}
 */
async function watch(signStr, collName) {
  const socket = new WebSocket(`ws://127.0.0.1:${PORTS.http}/realtime`);
  try {
    await once(socket, 'open');
    socket.send(JSON.stringify({ requestId: '1', msgType: 'LOGIN', msgData: { envId: ENV }, exMsgData: { signStr } }));
    socket.send(JSON.stringify({ requestId: '2', watchId: 'w', msgType: 'INIT_WATCH', msgData: { envId: ENV, collName, query: JSON.stringify(FIRST) } }));
    for await (const [message] of on(socket, 'message', { close: ['close'] })) {
      const { msgType, msgData } = JSON.parse(message);
      if (msgType !== 'LOGIN_RES') return { status: 200, text: String(message), json: msgData };
    }
    return { status: 500, text: 'the socket was closed' };
  } finally {
    socket.terminate();
  }
}

/** The caller's ticket for its own environment, or else its token. @param {Caller} caller */
const ticketOf = async (caller) => (await inOwnEnvironment(caller, 'auth.wsWebSign')).json.data?.signStr ?? caller.token;

/** @type {Record<string, Request>} */
const others = {
  '/v1/database addCollection': { send: (caller) => rest(caller, 'POST', 'collections', { collectionName: newName() }) },
  '/v1/database insertDocument': { send: (caller) => rest(caller, 'POST', ORDERS, { data: [{ note: 'new' }] }) },
  '/v1/database insertDocument, ADMINWRITE': { send: (caller) => rest(caller, 'POST', 'collections/goods/documents', { data: [{ note: 'new' }] }) },
  '/v1/database getDocument': { send: read('orders/documents', ONLY_FIRST), shows },
  '/v1/database getDocument, counting': { send: read('orders/documents', `${ONLY_FIRST}&count=true`), shows: COUNTED },
  '/v1/database getDocument, ADMINWRITE': { send: read('goods/documents', ONLY_FIRST), shows },
  '/v1/database getDocument, ADMINONLY': { send: read('ledger/documents', ONLY_FIRST), shows },
  '/v1/database getDocument.byId': { send: read('orders/documents/first'), shows, refusal: ABSENT },
  '/v1/database modifyDocument': { send: (caller) => rest(caller, 'PATCH', ORDERS, { query: FIRST, data: INCREMENT }), shows: UPDATED },
  '/v1/database modifyDocument.byId': { send: (caller) => rest(caller, 'PATCH', `${ORDERS}/first`, { data: INCREMENT }), shows: UPDATED },
  '/v1/database removeDocument': { prepare: newOrder, send: (caller, _id) => rest(caller, 'POST', `${ORDERS}/remove`, { query: { _id } }), shows: DELETED },
  '/v1/database aggregateDocuments': { send: (caller) => rest(caller, 'POST', `${ORDERS}/aggregations`, { pipeline: [{ $match: FIRST }] }), shows },
  '/v1/database aggregateDocuments, joining ADMINONLY': {
    send: (caller) => rest(caller, 'POST', 'collections/goods/documents/aggregations', {
      pipeline: [{ $match: FIRST }, { $lookup: { from: 'ledger', localField: '_id', foreignField: '_id', as: 'found' } }, { $project: { found: 1 } }],
    }),
    shows,
  },
  '/v1/database startTransaction': { send: (caller) => rest(caller, 'POST', 'transactions') },
  '/v1/database commitTransaction': ending('commit'),
  '/v1/database abortTransaction': ending('rollback'),
  "/v1/database getDocument, in the WeChat user's transaction": {
    prepare: () => must(overRest(callers.wechat, 'begin')),
    send: (caller, { transactionId }) => read('orders/documents', `${ONLY_FIRST}&transactionId=${transactionId}`)(caller, undefined),
    shows,
    refusal: /DATABASE_TRANSACTION_NOT_EXIST/,
  },
  '/v1/database runCommands': { send: (caller) => rest(caller, 'POST', 'commands', { commands: [{ find: 'orders', filter: { _openid: OPENID, note: SECRET } }] }), shows },

  '/admin auth.wsWebSign': { send: (caller) => admin(caller, 'auth.wsWebSign') },
  '/web auth.wsWebSign': { send: (caller) => web(caller, 'auth.wsWebSign') },
  '/realtime': { send: async (caller) => watch(await ticketOf(caller), 'orders'), shows },
  '/realtime, ADMINWRITE': { send: async (caller) => watch(await ticketOf(caller), 'goods'), shows },
  '/realtime, ADMINONLY': { send: async (caller) => watch(await ticketOf(caller), 'ledger'), shows },
  '/realtime, the ticket of a user disabled since': {
    async prepare() {
      const user = await newWechatUser();
      return { user, ticket: await ticketOf(user) };
    },
    send: (_, { ticket }) => watch(ticket, 'goods'),
    revoke: ({ user }) => disable(user),
    shows,
  },
};

module.exports = { ...requests, ...others };
