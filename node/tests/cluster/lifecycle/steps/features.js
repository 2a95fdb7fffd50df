'use strict';
// Steps that deploy a function, take a payment and change forms.

const { expect } = require('../compare');
const { EDITOR, FUNCTION } = require('../model');
const { APP } = require('../system');

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  deployFunction: {
    weight: 4,
    takes: ['env'],
    when: (model, { env }) => model.live[env],
    run: (system, { id, env }) =>
      system.rpc('Functions/DeploySource', { env, name: FUNCTION, force: true, config: { timeoutS: 60 }, files: [{ path: 'index.js', text: `exports.main = async () => ({ errcode: 0, version: ${id} });` }] }),
    apply: (model, { id, env }) => (model.live[env].version = id),
  },
  deleteFunction: {
    weight: 1,
    takes: ['env'],
    when: (model, { env }) => model.live[env]?.version,
    run: (system, { env }) => system.rpc('Functions/Delete', { env, name: FUNCTION }),
    apply: (model, { env }) => delete model.live[env].version,
  },
  takePayment: {
    weight: 4,
    takes: ['env'],
    when: (model, { env }) => model.live[env]?.version,
    async run(system, { id, env }) {
      const { url: baseUrl, pay } = await system.wechat();
      await system.rpc('Auth/SetWechat', { env, ...APP, baseUrl });
      await system.rpc('Wechat/SetPayMerchant', { env, ...pay.credentials, baseUrl });
      // A restored copy starts without outside calls.
      const set = [{ name: `callers.${FUNCTION}`, value: '@wechat' }, { name: 'outside_calls', value: 'true' }];
      await system.rpc('Policies/UpdatePolicy', { env, set });
      const body = new FormData();
      for (const [name, value] of Object.entries({ action: 'wx.wxPayApi', envName: env, apiName: 'unifiedOrder' })) body.append(name, value);
      body.append('requestData', new Blob([JSON.stringify({ body: 'tea', out_trade_no: `order-${id}`, total_fee: 1, openid: 'o-ann', env_id: env, function_name: FUNCTION })]));
      const response = await fetch(`${system.url}/admin`, { method: 'POST', body, headers: { authorization: `Bearer ${system.secretId}.${system.secretKey}` } });
      const placed = /** @type {any} */ (await response.json());
      expect('order', env, placed.payment ? 'placed' : placed, 'placed');
      expect('response to a notice', env, await pay.send(pay.requestPayment(placed.payment)), 204);
    },
    apply: (model, { id, env }) => (model.live[env].payments[`order-${id}`] = true),
  },
  setForm: {
    weight: 3,
    takes: ['env', 'collection'],
    when: (model, { env, collection }) => model.live[env]?.collections[collection],
    run: (system, { id, env, collection }) =>
      system.rpc('Forms/SetForm', { form: { env, collection, title: String(id), fields: [{ name: 'value', label: 'Value', kind: 'text' }], editors: [EDITOR] } }),
    apply: (model, { id, env, collection }) => (model.live[env].forms[collection] = { title: String(id), editors: [EDITOR] }),
  },
  removeForm: {
    weight: 2,
    takes: ['env', 'collection'],
    when: (model, { env, collection }) => model.live[env]?.forms[collection],
    run: (system, { env, collection }) => system.rpc('Forms/RemoveForm', { env, collection }),
    apply: (model, { env, collection }) => delete model.live[env].forms[collection],
  },
};

module.exports = KINDS;
