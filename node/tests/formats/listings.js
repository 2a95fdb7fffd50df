'use strict';
// Reads the listings that contain server-generated values, such as IDs, timestamps and ETags.
// write.js saves them in expected.json, and formats.test.js compares them with the current answers.

const { apiKey, rpc } = require('./client');
const { ENV, FUTURE_ENV, FUTURE_OPERATOR, ROOT_KEY, STAGES } = require('./format-1/content');

/** @returns {Promise<Record<string, any>>} */
async function readListings() {
  /** @type {(method: string, body?: object) => Promise<any>} */
  const call = (method, body) => rpc(apiKey(ROOT_KEY), method, body);

  /** @type {Record<string, any>} */
  const listings = {
    clusterId: (await call('Cluster/Status')).clusterId,
    environments: await call('Cluster/ListEnvironments'),
    // Temporary keys, which the node creates for running functions, expire.
    keys: (await call('Cluster/ListKeys')).keys.filter((/** @type {any} */ key) => !key.expiresAtMs),
    operators: await call('Operators/ListOperators'),
    operatorSessions: await call('Operators/ListOperatorSessions', { name: FUTURE_OPERATOR.name }),
    'cluster.audit': await call('Audit/ReadAudit', { limit: 1000 }),
    ticketKeys: await call('Auth/ListTicketKeys', { env: ENV }),
    wechatApps: await call('Auth/ListWechat', { env: ENV }),
    deletedFiles: await call('Storage/ListDeleted', { env: FUTURE_ENV }),
  };
  for (const env of [ENV, FUTURE_ENV]) {
    listings[`${env}.audit`] = await call('Audit/ReadAudit', { env, limit: 1000 });
    listings[`${env}.users`] = await call('Auth/ListUsers', { env });
    listings[`${env}.files`] = await call('Storage/List', { env });
    const { files, bytes } = await call('Storage/Usage', { env });
    listings[`${env}.usage`] = { files, bytes };
  }
  for (const name of STAGES.flatMap((stage) => [`${stage}-greeter`, `${stage}-listener`])) {
    const description = await call('Functions/Describe', { env: ENV, name });
    // A timer's next due times depend on the current date.
    listings[name] = JSON.parse(JSON.stringify(description, (field, value) => (field === 'nextMs' ? undefined : value)));
  }
  return listings;
}

module.exports = { readListings };
