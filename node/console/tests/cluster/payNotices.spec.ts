// Orders that are paid at the stand-in for WeChat Pay, and a function that refuses their notices.
import { apiOf, newName } from '../api.ts';
import { expect, expectAccessible, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { runInMiniProgram } from '../miniProgram.ts';
import { type StandIn, startStandIn } from '../wechat.ts';

const [APPID, SECRET] = ['wx0123456789abcdef', 'very-secret'];

const ORDER = `const cloud = require('wx-server-sdk')
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV })
exports.main = ({ order }) => cloud.cloudPay.unifiedOrder({ body: 'Tea', spbillCreateIp: '127.0.0.1', functionName: 'paid', ...order })
`;

let wechat: StandIn;
test.beforeAll(async () => {
  wechat = await startStandIn({ apps: { [APPID]: SECRET } });
});
test.afterAll(() => wechat.close());

test('notices that their function does not accept are listed, discarded and retried', async ({ page }) => {
  test.slow();
  const call = await apiOf();
  const env = newName('shop');
  await call('Cluster/CreateEnvironment', { name: env });
  const manifest = { path: 'package.json', text: '{ "dependencies": { "wx-server-sdk": "^4.0.0" } }' };
  const deploy = (name: string, text: string, base = 0) =>
    call('Functions/DeploySource', { env, name, base, files: [{ path: 'index.js', text }, manifest] });
  await call('Auth/SetWechat', { env, appid: APPID, secret: SECRET, baseUrl: wechat.url });
  await call('Wechat/SetPayMerchant', { env, ...wechat.pay.credentials, baseUrl: wechat.url });
  await deploy('order', ORDER);
  await deploy('paid', "exports.main = async () => ({ errcode: 1, errmsg: '<b>out of stock</b>' })");
  const client = await (await page.request.get('/sdk/wx-cloud.js')).text();
  for (const outTradeNo of ['order-1', 'order-2']) {
    const order = JSON.stringify({ outTradeNo, totalFee: 1205, envId: env, subMchId: wechat.pay.credentials.mchId });
    const code = `require('./wx-cloud.js').install({ url: '${cluster?.http[0]}' });
wx.cloud.init({ env: '${env}' });
wx.cloud.callFunction({ name: 'order', data: { order: ${order} } }).then(({ result }) => console.log(result), console.error);`;
    const placed = (await runInMiniProgram(client, code, { appid: APPID, loginCode: () => 'o-ann' })) as { payment: object };
    expect(placed).toMatchObject({ resultCode: 'SUCCESS' });
    expect(await wechat.pay.send(wechat.pay.requestPayment(placed.payment))).toBeLessThan(300);
  }

  await signIn(page);
  await page.goto(`${env}/wechat`);
  await page.getByRole('tab', { name: 'Undelivered notices' }).click();
  const first = page.getByRole('row', { name: 'order-1' });
  await expect(first).toContainText('¥12.05');
  await expect(first).toContainText('<b>out of stock</b>');
  await expectAccessible(page);

  await first.getByRole('button', { name: 'Discard' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill('order-1');
  await page.getByRole('alertdialog').getByRole('button', { name: 'Discard' }).click();
  await expect(page.getByText('Notice discarded')).toBeVisible();
  await expect(first).toHaveCount(0);

  await page.getByRole('row', { name: 'order-2' }).getByRole('button', { name: 'Retry now' }).click();
  await expect(page.getByText('Delivery scheduled')).toBeVisible();
  await deploy('paid', 'exports.main = async () => ({ errcode: 0 })', 1);
  for (const { id } of (await call('Wechat/ListPayNotices', { env })).notices) await call('Wechat/RetryPayNotice', { env, id });
  await expect(page.getByRole('heading', { name: 'No undelivered notices' })).toBeVisible();
});
