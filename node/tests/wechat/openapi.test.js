'use strict';
// `cloud.openapi`, `getOpenData` and `CloudID` against the stand-in, from functions that use the real wx-server-sdk.

const test = require('node:test');
const assert = require('node:assert/strict');
require('../clients/js/own-cluster')({ portOffset: 700 });
const harness = require('../functions/harness');
const { APPID, OTHER_APPID, RELAYS, SECRETS, setUp } = require('./fixture');
const { IMAGE_URL, image } = require('./stand-in/api');

const { call, dev, rows } = harness;
const JPEG = { contentType: 'image/jpeg', value: image('\r\n--').toString('base64') };
const message = (touser) => ({ touser, templateId: 'T1', data: { characterString1: { value: '名' } } });

/** Built-in methods of every kind, each with an argument, and the members of its result. */
const METHODS = {
  'customerServiceMessage.send': [{ touser: 'o-ann', msgtype: 'text', text: { content: 'hi' } }, {}],
  'customerServiceMessage.uploadTempMedia': [
    { type: 'image', media: JPEG }, { type: 'image', mediaId: `image/jpeg:${image('\r\n--').toString('hex')}` },
  ],
  'liveBroadcast.goodsAdd': [{ goodsInfo: { coverImgUrl: 'm1', priceType: 1 } }, { goodsId: 5 }],
  'ocr.idcard': [{ type: 'photo', img: JPEG }, { type: 'Front', id: image('\r\n--').toString('hex') }],
  'officialAccount.material.batchGetMaterial': [{ type: 'news', offset: 0, count: 1 }, { totalCount: 0, itemCount: 0, item: [] }],
  'officialAccount.media.get': [{ mediaId: 'm1' }, { contentType: 'image/jpeg', buffer: image('m1').toString('base64') }],
  'officialAccount.media.upload': [
    { type: 'image', media: JPEG }, { type: 'image', mediaId: `image/jpeg:${image('\r\n--').toString('hex')}` },
  ],
  'officialAccount.newtmpl.getTemplate': [{}, { data: [{ priTmplId: 'T1', title: 'Order shipped' }] }],
  'phonenumber.getPhoneNumber': [{ code: 'c' }, { phoneInfo: { phoneNumber: '13800000000', purePhoneNumber: '13800000000', countryCode: '86', watermark: { appid: APPID } } }],
  'security.imgSecCheck': [{ media: JPEG }, {}],
  'security.mediaCheckAsync': [{ mediaUrl: 'https://media.test/1', mediaType: 2 }, { traceId: 't' }],
  'security.msgSecCheck': [{ content: 'risky', version: 2, scene: 1, openid: 'o-ann' }, { result: { suggest: 'risky' }, traceId: 't' }],
  'subscribeMessage.addTemplate': [{ tid: '1', kidList: [1], sceneDesc: 'd' }, { priTmplId: 'T2' }],
  'subscribeMessage.deleteTemplate': [{ priTmplId: 'T2' }, {}],
  'subscribeMessage.getTemplateList': [undefined, { data: [{ priTmplId: 'T1', title: 'Order shipped' }] }],
  'subscribeMessage.send': [message('o-ann'), { msgid: 1 }],
  'urllink.generate': [{ path: 'pages/a' }, { urlLink: 'https://link.test/1' }],
  'urlscheme.generate': [{}, { openlink: 'weixin://dl/business/?t=1' }],
  'wxa.sec.order.uploadShippingInfo': [{ orderKey: { orderNumberType: 2, transactionId: '42' }, shippingList: [{ itemDesc: '书' }] }, {}],
  'wxacode.createQRCode': [{ path: 'a' }, { contentType: 'image/jpeg', buffer: image('a').toString('base64') }],
  'wxacode.get': [{ path: 'b' }, { contentType: 'image/jpeg', buffer: image('b').toString('base64') }],
  'wxacode.getUnlimited': [{ scene: 'c' }, { contentType: 'image/jpeg', buffer: image('c').toString('base64') }],
};

let wechat, cli, post, setApp, signIn, ann;
test.before(async () => {
  ({ wechat, cli, post, setApp, signIn } = await setUp(harness, [...Object.keys(METHODS), 'added.link']));
  ann = await signIn('o-ann');
});
test.after(() => wechat.close());

const [node] = dev.http;
const requestsTo = (path) => wechat.requests.filter((request) => request.path === path);
const openapi = (name, argument, { relay = 'relay4', options, token } = {}) => call(relay, { method: `openapi.${name}`, argument, options }, { token, node });

for (const [relay, version] of Object.entries(RELAYS)) {
  test(`WX01 WX03: wx-server-sdk ${version}: built-in methods return WeChat's result`, async () => {
    const listed = rows('auth', 'wechat', 'api', 'list').map(({ name }) => name);
    assert.deepEqual(listed.filter((name) => name in METHODS), Object.keys(METHODS));
    for (const [name, [argument, members]] of Object.entries(METHODS)) {
      assert.deepEqual(await openapi(name, argument, { relay }), { ...members, errCode: 0, errMsg: `openapi.${name}:ok` });
    }
    const sent = JSON.parse(requestsTo('/cgi-bin/message/subscribe/send').at(-1).body);
    assert.deepEqual(sent, { touser: 'o-ann', template_id: 'T1', data: { character_string1: { value: '名' } } });
  });

  test(`wx-server-sdk ${version}: an image can be given by its URL, plain or encoded`, async () => {
    for (const imgUrl of [IMAGE_URL, encodeURIComponent(IMAGE_URL)]) {
      const result = await openapi('ocr.idcard', { type: 'photo', imgUrl }, { relay });
      assert.equal(result.validDate, '20200101-20400101', result.message);
      assert.equal(requestsTo('/cv/ocr/idcard').at(-1).query.type, 'photo');
    }
  });

  test(`wx-server-sdk ${version}: errors have WeChat's code, or a code and a remedy`, async () => {
    const large = { ...JPEG, value: Buffer.alloc(1_100_000).toString('base64') };
    for (const [name, argument, code, text] of [
      ['subscribeMessage.send', message('o-unsubscribed'), 43101, /user refuse/],
      ['wxacode.getUnlimited', { scene: 'a', page: '/a' }, 41030, /invalid page/],
      ['security.imgSecCheck', { media: { ...JPEG, value: btoa('risky') } }, 87014, /risky content/],
      ['security.imgSecCheck', { media: large }, 40006, /invalid media size/],
      ['security.msgSecCheck', { media: JPEG }, -601002, /`media` is a file/],
      ['no.such', {}, -604100, /yunbase wechat api set no\.such --path/],
      ['templateMessage.send', {}, -604100, /subscribeMessage\.send/],
    ]) {
      const { threw, message: actual } = await openapi(name, argument, { relay });
      assert.equal(threw, code, actual);
      assert.match(actual, text);
    }
  });

  test(`wx-server-sdk ${version}: getOpenData opens the cloud IDs of the calling user only`, async () => {
    const [own, foreign] = ['o-ann', 'o-bob'].map((openid) => wechat.api.issueCloudId(openid, { step_count: 7 }));
    const event = { method: 'getOpenData', argument: { list: [own, foreign] } };
    assert.deepEqual((await call(relay, event, { token: ann, node })).list, [
      { cloudID: own, data: { step_count: 7 } }, { cloudID: foreign, errCode: -601007, errMsg: 'cloudID of another user' },
    ]);
    assert.match((await call(relay, event, { node })).message, /only in a call from the WeChat user/);
  });
}

test('CloudID members of an event are replaced by their data', async () => {
  const id = wechat.api.issueCloudId('o-ann', { phoneNumber: '138' });
  const marked = (names) => ({ token: ann, headers: { 'x-yunbase-cloud-ids': encodeURIComponent(JSON.stringify(names)) } });
  assert.deepEqual(await call('echo', { 手机: id, plain: id, stale: 'x' }, marked(['stale', '手机'])), {
    手机: { cloudID: id, data: { phoneNumber: '138' } },
    plain: id,
    stale: { cloudID: 'x', errCode: -601005, errMsg: 'invalid cloudID' },
    userInfo: { appId: APPID, openId: 'o-ann' },
  });
  for (const names of [['absent'], ['number'], [...'aaaaaa'], 'a']) {
    await assert.rejects(call('echo', { a: id, number: 1 }, marked(names)), { code: 'INVALID_PARAM' });
  }
});

test('a node keeps its token, and replaces a rejected one once', async () => {
  const tokenRequests = () => requestsTo('/cgi-bin/stable_token').length;
  const check = () => openapi('security.msgSecCheck', { content: 'fine' });
  await check();
  const before = tokenRequests();
  await check();
  assert.equal(tokenRequests(), before);

  wechat.api.revokeTokens();
  assert.equal((await check()).errCode, 0);
  assert.equal(tokenRequests(), before + 1);

  wechat.api.failures['/wxa/msg_sec_check'] = [42001, 40014, 45011];
  assert.equal((await check()).threw, 40014);
  assert.equal((await check()).threw, 45011);

  wechat.api.revokeTokens();
  wechat.api.failures['/cgi-bin/stable_token'] = [40164];
  const blocked = await check();
  assert.equal(blocked.threw, 40164);
  assert.match(blocked.message, /IP allowlist/);
});

test('added methods work, within the permissions of a function', async () => {
  const link = (name) => openapi(name, { pageUrl: 'a' });
  await cli('api', 'set', 'added.link', '--path', '/wxa/genwxashortlink', '--dry-run');
  assert.equal((await link('added.link')).threw, -604100);
  for (const name of ['added.link', 'undeclared']) await cli('api', 'set', name, '--path', '/wxa/genwxashortlink');
  assert.equal((await link('added.link')).link, '#link/a');

  const refused = await link('undeclared');
  assert.equal(refused.threw, -604101);
  assert.match(refused.message, /permissions\.openapi/);
  assert.equal(requestsTo('/wxa/genwxashortlink').length, 1);

  const server = harness.packages('wx-server-sdk-3');
  server.init(harness.options());
  assert.equal((await server.openapi.undeclared({ pageUrl: 'b' })).link, '#link/b');

  await cli('api', 'remove', 'added.link');
  assert.equal((await link('added.link')).threw, -604100);
  await assert.rejects(cli('api', 'remove', 'wxacode.get'), { code: 4 });
  await assert.rejects(cli('api', 'set', 'a', '--path', 'no-slash'), { code: 2 });
});

test('viewers and end users can neither call WeChat nor change the configuration', async () => {
  const rpc = (method, body, token) => post(`/yunbase.v1.${method}`, body, token);
  const owner = (await rpc('Operators/SignIn', { name: dev.operator.username, password: dev.operator.password })).accessToken;
  const account = { name: 'viewer', password: 'correct-horse-1' };
  await rpc('Operators/AddOperator', { ...account, roles: [{ role: 'viewer' }] }, owner);
  const viewer = (await rpc('Operators/SignIn', account)).accessToken;

  const callWeChat = (token) => {
    const body = new FormData();
    for (const part of Object.entries({ action: 'wx.openApi', apiName: 'urlscheme.generate', envName: dev.env })) body.append(...part);
    return fetch(`${node}/admin`, { method: 'POST', headers: { authorization: `Bearer ${token}`, ...harness.ANEW }, body });
  };
  assert.match(await (await callWeChat(owner)).text(), /openlink/);
  assert.equal((await (await callWeChat(viewer)).json()).code, 'PERMISSION_DENIED');
  assert.equal((await (await callWeChat(ann)).json()).code, 'SIGN_PARAM_INVALID');

  for (const method of ['VerifyAppSecret', 'SetPayMerchant', 'ListPayMerchants', 'RemovePayMerchant', 'SetOpenApiMethod',
    'ListOpenApiMethods', 'RemoveOpenApiMethod', 'ListPayNotices', 'RetryPayNotice', 'DiscardPayNotice']) {
    assert.equal((await rpc(`Wechat/${method}`, { env: dev.env }, viewer)).status, 403, method);
  }
  for (const method of ['GetPayStatus', 'ListRefusedPayNotices', 'ListFinishedPayNotices', 'RedeliverPayNotice', 'ListPayOrders',
    'LookUpPayOrder', 'DiscardPayOrder', 'AcknowledgePayRefusal']) {
    assert.equal((await rpc(`Payments/${method}`, { env: dev.env }, viewer)).status, 403, method);
    assert.equal((await rpc(`Payments/${method}`, { env: dev.env }, owner)).status, 200, method);
  }
  await rpc('Wechat/SetOpenApiMethod', { env: dev.env, method: { name: 'audited', path: '/a' } }, owner);
  const { entries } = await rpc('Audit/ReadAudit', { env: dev.env }, owner);
  assert.ok(entries.some(({ action, target }) => action === 'wechat.set_method' && target === 'audited'));
});

test('a refused login shows the code from WeChat, and only -1 is temporary', async () => {
  for (const [errcode, expected] of [[40243, 'failed_precondition'], [99999, 'failed_precondition'], [-1, 'unavailable']]) {
    wechat.api.failures['/sns/jscode2session'] = [errcode];
    const code = { provider_id: APPID, provider_code: 'o-ann', provider_params: { provider_code_type: 'open_id', appid: APPID } };
    const { error, error_description: message } = await post(`/auth/v1/provider/token?client_id=${dev.env}`, code);
    assert.deepEqual([error, message.includes(errcode), message.includes('try again')], [expected, true, errcode === -1], message);
  }
});

test('a secret is verified with a verdict, and saved whatever that is', async () => {
  const verify = (request) => post('/yunbase.v1.Wechat/VerifyAppSecret', { env: dev.env, appid: APPID, ...request }, `${dev.secretId}.${dev.secretKey}`);
  assert.equal((await verify({})).verdict, 'valid');
  assert.equal((await verify({ secret: 'wrong', baseUrl: wechat.url })).verdict, 'invalid');
  wechat.api.failures['/cgi-bin/stable_token'] = [40164, -1];
  assert.equal((await verify({})).verdict, 'blocked');
  assert.equal((await verify({})).verdict, 'unknown');
  assert.equal((await verify({ baseUrl: wechat.url })).status, 400);

  const { stdout, stderr } = await setApp(OTHER_APPID, 'wrong', '--verify');
  assert.deepEqual(JSON.parse(stdout), { appid: OTHER_APPID });
  assert.match(stderr, /^warning: the secret is saved, but .*40125/);
  assert.match((await setApp(OTHER_APPID, SECRETS[OTHER_APPID], '--verify')).stderr, /accepted/);
});

test('the appid is the named one, else that of the calling user', async () => {
  await setApp(OTHER_APPID, SECRETS[OTHER_APPID]);
  const phone = (settings) => openapi('phonenumber.getPhoneNumber', { code: 'c' }, settings);
  const appidOf = async (settings) => (await phone(settings)).phoneInfo.watermark.appid;
  assert.equal(await appidOf({ token: ann }), APPID);
  assert.equal(await appidOf({ token: await signIn('o-bob', OTHER_APPID) }), OTHER_APPID);
  assert.equal(await appidOf({ token: ann, options: { appid: OTHER_APPID } }), OTHER_APPID);
  assert.match((await phone({})).message, /has 2 Mini Programs/);
  assert.match((await phone({ options: { appid: 'wx3' } })).message, /yunbase wechat set wx3/);
});
