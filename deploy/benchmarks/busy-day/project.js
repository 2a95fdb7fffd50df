// The app of the suite `busy-day`. Each function keeps its caller in a module variable and names it after its last `await`, so the
// answer shows whether calls were mixed up.
'use strict';

const fs = require('node:fs');

const OWN_SDK_VERSIONS = ['2.6.3', '2.5.3', '3.0.1'];
const LIBRARIES = { axios: '1.7.9', moment: '2.30.1' };
const SECRET_NAME = 'API_KEY';
const RANKS_WITH_SECRET = [4, 11, 25];
/** About as long as WeChat's server APIs take. */
const WAIT_MS = 400;
const UNAWAITED_MS = 250;
const RACE_TIMEOUT_MS = 2500;

const NEWEST = "db.collection('orders').where({ _openid: caller }).orderBy('createdAt', 'desc').limit(20).get()";
const QUERY = `const { data: result } = await ${NEWEST};`;

/** The functions other than the ranked ones. Each sets `result`. */
const BODIES = {
  wait: `await new Promise((resolve) => setTimeout(resolve, ${WAIT_MS}));
  const result = { added: (await db.collection('payments').add({ data: { _openid: caller, at: new Date() } }))._id };`,
  unawaited: `${QUERY}
  new Promise((resolve) => setTimeout(resolve, ${UNAWAITED_MS}))
    .then(() => db.collection('visits').add({ data: { ...event.visit, _openid: caller, contextOpenid: cloud.getWXContext().OPENID } }));`,
  race: `const timeout = new Promise((_, reject) => setTimeout(() => reject(new Error('timed out')), ${RACE_TIMEOUT_MS}));
  const { data: result } = await Promise.race([${NEWEST}, timeout]);`,
  nested: "const { result } = await cloud.callFunction({ name: 'f1' });",
  router: `if (!event.route) {
    const { result } = await cloud.callFunction({ name: 'router', data: { route: 'orders' } });
    return { result, answered: caller + ' router outer' };
  }
  ${QUERY}`,
  buy: `const result = await db.runTransaction(async (transaction) => {
    const item = transaction.collection('items').doc(event.item);
    const { data } = await item.get();
    await item.update({ data: { stock: data.stock - 1 } });
    await transaction.collection('payments').add({ data: { _openid: caller, item: event.item, at: new Date() } });
    return { left: data.stock - 1 };
  });`,
};

/** @param {number} count */
const rankedNames = (count) => Array.from({ length: count }, (_, at) => `f${at + 1}`);
/** @param {number} count The number of ranked functions. */
const namesWithSecret = (count) => RANKS_WITH_SECRET.filter((rank) => rank <= count).map((rank) => `f${rank}`);
/** @param {string} name */
const secretOf = (name) => `secret-of-${name}`;

/**
 * @param {string} folder
 * @param {string} name
 * @param {string} body
 * @param {string} sdk `latest` stands for the node's copy.
 */
function writeFunction(folder, name, body, sdk = 'latest', hasLibraries = false) {
  const libraries = `const wechat = require('axios').create({ timeout: 3000 });
const moment = require('moment');
`;
  const source = `const cloud = require('wx-server-sdk');
${hasLibraries ? libraries : ''}
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
let caller;

exports.main = async (event) => {
  caller = cloud.getWXContext().OPENID;
  ${body}
  return { result, ${hasLibraries ? "day: moment().format('YYYY-MM-DD'), " : ''}answered: caller + ' ${name} ' + (process.env.${SECRET_NAME} || 'none') };
};
`;
  fs.mkdirSync(`${folder}/${name}`, { recursive: true });
  fs.writeFileSync(`${folder}/${name}/index.js`, source);
  fs.writeFileSync(`${folder}/${name}/package.json`, JSON.stringify({ name, dependencies: { 'wx-server-sdk': sdk, ...(hasLibraries && LIBRARIES) } }));
}

/**
 * The functions have five sets of dependencies, so a deploy installs and packs only five.
 * @param {string} folder
 * @param {number} count The number of ranked functions.
 */
function writeProject(folder, count) {
  for (const [at, name] of rankedNames(count).entries()) {
    const rank = at + 1;
    const sdk = rank % 2 === 0 ? OWN_SDK_VERSIONS[(rank / 2) % 3] : 'latest';
    writeFunction(folder, name, QUERY, sdk, rank % 12 === 5 || rank % 12 === 0);
  }
  for (const [name, body] of Object.entries(BODIES)) writeFunction(folder, name, body);
}

module.exports = { RACE_TIMEOUT_MS, SECRET_NAME, UNAWAITED_MS, WAIT_MS, namesWithSecret, rankedNames, secretOf, writeFunction, writeProject };
