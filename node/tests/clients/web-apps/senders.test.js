'use strict';
// Our SMS requests beside those of the providers' own SDKs, a function as the sender, and WeChat's phone numbers.

const assert = require('node:assert/strict');
const { createHash } = require('node:crypto');
const { before, test } = require('node:test');
const { startStandIn } = require('../../wechat/stand-in');
const { auth, cleanups, cli, createCollection, createEnv, deploy, listen, packages, secretFile } = require('./harness');

const [ID, SECRET, SIGNATURE] = ['key-id', 'key/secret+', "小店 (A&B's)*"];
const requests = [];
let host;
let answer;

before(async () => {
  const { url } = await listen(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, 'http://provider');
    const { method, headers } = request;
    requests.push({ method, pathname, headers, query: Object.fromEntries(searchParams), body: Buffer.concat(await request.toArray()) });
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
  });
  host = new URL(url).host;
  await createEnv();
});

const send = () => cli('auth', 'sender', 'test', '13800000001');

async function sentBy(provider, ...flags) {
  await cli('auth', 'sender', 'set', 'sms', '--provider', provider, '--url', `http://${host}`, '--user', ID, '--secret-file', secretFile(SECRET),
    '--from', SIGNATURE, '--template', 'T1', ...flags);
  await send();
  return requests.pop();
}

test("Tencent's SDK sends the same request and computes the same signature", async () => {
  answer = { Response: { SendStatusSet: [{ Code: 'Ok' }] } };
  const ours = await sentBy('tencent', '--app-id', '1400', '--variables', 'code,min');
  const members = JSON.parse(ours.body);
  const profile = { httpProfile: { endpoint: host, protocol: 'http://' } };
  const client = new (packages('tencentcloud-sdk-nodejs-sms').sms.v20210111.Client)({ credential: { secretId: ID, secretKey: SECRET }, region: 'ap-guangzhou', profile });
  await client.SendSms({
    PhoneNumberSet: ['+8613800000001'], SmsSdkAppId: '1400', SignName: SIGNATURE, TemplateId: 'T1', TemplateParamSet: [members.TemplateParamSet[0], '10'],
  });
  const theirs = requests.pop();
  assert.deepEqual([ours.method, ours.pathname, members], [theirs.method, theirs.pathname, JSON.parse(theirs.body)]);
  for (const name of ['content-type', 'x-tc-action', 'x-tc-version', 'x-tc-region']) assert.equal(ours.headers[name], theirs.headers[name]);
  const authorization = packages('tencentcloud-sdk-nodejs-common/tencentcloud/common/sign').default.sign3({
    url: `http://${host}/`, payload: ours.body, timestamp: Number(ours.headers['x-tc-timestamp']), service: 'sms', secretId: ID, secretKey: SECRET,
    headers: { 'Content-Type': ours.headers['content-type'] },
  });
  assert.equal(ours.headers.authorization, authorization);

  answer = { Response: { SendStatusSet: [{ Code: 'FailedOperation.InsufficientBalanceInSmsPackage', Message: 'no balance' }] } };
  await assert.rejects(send(), /InsufficientBalanceInSmsPackage: no balance/);
  const refused = await auth('verification', { phone_number: '13800000009' });
  assert.match(refused.error_description, /could not be sent/);
  assert.doesNotMatch(refused.error_description, /balance/i);
});

for (const [provider, name, action, phone] of [
  ['aliyun', 'dysmsapi', 'SendSms', { phoneNumbers: '13800000001' }],
  ['aliyun-verify', 'dypnsapi', 'SendSmsVerifyCode', { phoneNumber: '13800000001', countryCode: '86' }],
]) {
  test(`Aliyun's SDK sends the same ${action} and computes the same signature`, async () => {
    answer = { Code: 'OK' };
    const ours = await sentBy(provider);
    assert.match(ours.query.TemplateParam, provider === 'aliyun' ? /^{"code":"\d{6}"}$/ : /^{"code":"\d{6}","min":"10"}$/);
    const sdk = packages(`@alicloud/${name}20170525`);
    const client = new sdk.default({ accessKeyId: ID, accessKeySecret: SECRET, endpoint: host, protocol: 'http' });
    const members = { ...phone, signName: SIGNATURE, templateCode: 'T1', templateParam: ours.query.TemplateParam };
    await client[`s${action.slice(1)}`](new sdk[`${action}Request`](members));
    const theirs = requests.pop();
    for (const part of ['method', 'pathname', 'query', 'body']) assert.deepEqual(ours[part], theirs[part]);
    for (const header of ['x-acs-action', 'x-acs-version', 'x-acs-content-sha256']) assert.equal(ours.headers[header], theirs.headers[header]);
    const digest = createHash('sha256').update(ours.body).digest('hex');
    const { OpenApiUtil } = packages('@alicloud/openapi-core');
    assert.equal(ours.headers.authorization, OpenApiUtil.getAuthorization(ours, 'ACS3-HMAC-SHA256', digest, ID, SECRET));

    answer = { Code: 'isv.BUSINESS_LIMIT_CONTROL', Message: 'too many' };
    await assert.rejects(send(), /BUSINESS_LIMIT_CONTROL: too many/);
  });
}

test('a function sends codes, and a phone number from WeChat belongs to the same user', async () => {
  const outbox = await createCollection();
  await deploy({ send: `({ channel, to, code }) => require('@cloudbase/node-sdk').init().database().collection('${outbox}').add({ channel, to, code })` });
  await cli('auth', 'sender', 'set', 'sms', '--function', 'send');
  const { verification_id } = await auth('verification', { phone_number: '13800000000' });
  const [{ channel, to, code }] = await cli('db', 'find', outbox);
  assert.deepEqual([channel, to], ['sms', '+86 13800000000']);
  const { verification_token } = await auth('verification/verify', { verification_id, verification_code: code });
  const { sub } = await auth('signup', { phone_number: '13800000000', verification_token });

  const wechat = await startStandIn({ apps: { wx1: 'secret' } });
  cleanups.push(wechat.close);
  await cli('auth', 'wechat', 'set', 'wx1', '--secret-file', secretFile('secret'), '--base-url', wechat.url);
  const signIn = async (provider_params) => {
    const { provider_token } = await auth('provider/token', { provider_id: 'wx1', provider_code: 'o-ann', provider_params });
    return auth('signin/with/provider', { provider_token });
  };
  assert.equal((await signIn({ provider_code_type: 'phone', code: 'button', appid: 'wx1' })).sub, sub);
  assert.deepEqual(JSON.parse(wechat.requests.at(-1).body), { code: 'button', openid: 'o-ann' });
  assert.equal((await signIn({ provider_code_type: 'open_id', appid: 'wx1' })).sub, sub);
});
