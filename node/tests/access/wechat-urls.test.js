'use strict';
// Who may choose the server that gets a node's requests for WeChat, with and without `restrict_wechat_urls`.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { startStandIn } = require('../wechat/stand-in');

const APP = { appid: 'wx0000000000000001', secret: 'secret-1' };
const password = 'a long password 1';

async function open(t, port, settings) {
  const site = new Site(port);
  const { server } = await site.bootstrap(settings);
  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  t.after(wechat.close);

  async function post(path, token, body, status = 200) {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
    const response = await fetch(site.url + path, { method: 'POST', headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.equal(response.status, status, `${path}: ${text}`);
    return JSON.parse(text);
  }
  const call = (token, method, message, status) => post(`/yunbase.v1.${method}`, token, { env: site.env, ...message }, status);
  const root = `${site.secretId}.${site.secretKey}`;
  async function operator(name) {
    await post('/yunbase.v1.Operators/AddOperator', root, { name, password, roles: [{ role: name }] });
    return (await post('/operators/v1/sign-in', undefined, { name, password })).access_token;
  }
  const { secretId, secretKey } = await call(root, 'Cluster/CreateKey');
  const requests = { 'Auth/SetWechat': APP, 'Wechat/VerifyAppSecret': APP, 'Wechat/SetPayMerchant': wechat.pay.credentials };
  async function choose(tokens, status) {
    for (const token of tokens) {
      for (const [method, message] of Object.entries(requests)) await call(token, method, { ...message, baseUrl: wechat.url }, status);
    }
  }
  const owners = [root, await operator('owner')];
  return { server, wechat, call, choose, owners, developers: [`${secretId}.${secretKey}`, await operator('developer')] };
}

test('with the setting, only owners choose the server', async (t) => {
  const { wechat, call, choose, owners, developers } = await open(t, 23840, { restrict_wechat_urls: true });
  await choose(developers, 403);
  assert.deepEqual(wechat.requests, []);
  assert.deepEqual((await call(owners[0], 'Auth/ListWechat')).apps, []);
  assert.deepEqual((await call(owners[0], 'Wechat/ListPayMerchants')).merchants, []);

  await choose(owners, 200);
  await retry(async () => {
    const { entries } = await call(owners[0], 'Audit/ReadAudit', { limit: 100 });
    assert.equal(entries.filter(({ outcome }) => outcome === 'PERMISSION_DENIED').length, 6);
    assert.equal(entries.filter(({ detail }) => detail === wechat.url).length, 4);
  });

  for (const token of developers) assert.equal((await call(token, 'Wechat/VerifyAppSecret', { appid: APP.appid })).verdict, 'valid');
  // Storing a URL sends no request to it.
  for (const baseUrl of ['', 'https://api.weixin.qq.com/']) await call(developers[0], 'Auth/SetWechat', { ...APP, baseUrl });
  await call(developers[0], 'Auth/SetWechat', { ...APP, baseUrl: 'https://api.weixin.qq.com.example.test' }, 403);
});

test('without it, developers do too, and the node warns', async (t) => {
  const { server, choose, owners, developers } = await open(t, 23860);
  await choose([...owners, ...developers], 200);
  await retry(async () => assert.equal(server.log.match(/set restrict_wechat_urls = true/g).length, 6));
});
