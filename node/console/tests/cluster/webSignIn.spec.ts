// Publishable keys and senders of codes, with an SMTP server and an SMS endpoint of the test's own.
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { createInterface } from 'node:readline';
import { addOperator, apiOf, createOpenEnvironment, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';

const env = newName('web');
const PASSWORD = 'mail-password-1';
const SMTP_REPLIES: Record<string, string> = {
  EHLO: '250-test\r\n250 AUTH PLAIN',
  AUTH: '235 ok',
  DATA: '354 go on',
  QUIT: '221 bye',
};

const smtpLines: string[] = [];
const smtp = createServer((socket) => {
  let isInMessage = false;
  socket.write('220 test\r\n');
  createInterface(socket)
    .on('error', () => socket.destroy())
    .on('line', (line) => {
      smtpLines.push(line);
      if (isInMessage && line !== '.') return;
      isInMessage = line === 'DATA';
      socket.write(`${SMTP_REPLIES[line.slice(0, 4)] ?? '250 ok'}\r\n`);
    });
});

const smsRequests: unknown[] = [];
let smsStatus = 'Ok';
const sms = createHttpServer(async (request, response) => {
  smsRequests.push(JSON.parse(Buffer.concat(await request.toArray()).toString()));
  response.end(JSON.stringify({ Response: { SendStatusSet: [{ Code: smsStatus }] } }));
});

const hostOf = (server: Server) => `127.0.0.1:${(server.address() as AddressInfo).port}`;

test.beforeAll(async () => {
  await Promise.all([smtp, sms].map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
  await createOpenEnvironment(await apiOf(), env);
});
test.afterAll(() => {
  smtp.close();
  sms.close();
});

test('a publishable key is created, shown again and deleted', async ({ page }) => {
  const call = await apiOf();
  const listKeys = async () => (await call('PublishableKeys/ListPublishableKeys', { env })).keys.map(({ key }) => key);
  await signIn(page);
  await page.goto(`${env}/users/sign-in`);
  await page.getByRole('button', { name: 'Create publishable key' }).click();
  const row = page.getByRole('row', { name: /pk_/ });
  await expect(row).toBeVisible();
  const [key = ''] = await listKeys();

  await page.reload();
  await expect(row).toContainText(key);
  await expect(page.getByText(`accessKey: '${key}'`)).toBeVisible();
  await expectAccessible(page);

  await row.getByRole('button', { name: 'Delete key' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(key);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Key deleted')).toBeVisible();
  await expect(row).toHaveCount(0);
  expect(await listKeys()).toEqual([]);
});

test('an e-mail sender is set, keeps its password in a change, sends a test and is removed', async ({ page }) => {
  const form = page.getByRole('dialog');
  const row = page.getByRole('row', { name: 'E-mail' });
  const save = form.getByRole('button', { name: 'Save' });
  await signIn(page);
  await page.goto(`${env}/users/sign-in`);
  await row.getByRole('button', { name: 'Set up' }).click();
  await form.getByLabel('SMTP server').fill(`smtp+plain://${hostOf(smtp)}`);
  await form.getByLabel('From address').fill('Shop <noreply@example.com>');
  await form.getByLabel('Username').fill('shop');
  await form.getByLabel('Password').fill(PASSWORD);
  await expectAccessible(page);
  await save.click();
  await expect(row).toContainText('Shop <noreply@example.com>');

  await row.getByRole('button', { name: 'Change sender' }).click();
  await expect(form.getByLabel('Password')).toHaveValue('');
  await form.getByLabel('Username').fill('other');
  await expect(save).toBeDisabled();
  await form.getByLabel('Username').fill('shop');
  await form.getByLabel('Subject').fill('Your code');
  await save.click();

  await row.getByRole('button', { name: 'Send a test code' }).click();
  await form.getByLabel('E-mail address').fill('ann@example.com');
  await form.getByRole('button', { name: 'Send' }).click();
  await expect(page.getByText('Sent a test code to ann@example.com')).toBeVisible();
  const expected = [`AUTH PLAIN ${btoa(`\0shop\0${PASSWORD}`)}`, 'RCPT TO:<ann@example.com>', 'Subject: Your code'];
  expect(smtpLines).toEqual(expect.arrayContaining(expected));

  await row.getByRole('button', { name: 'Remove sender' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill('email');
  await page.getByRole('alertdialog').getByRole('button', { name: 'Remove' }).click();
  await expect(row).toContainText('Not set up');
});

test('中文界面可以配置短信，测试失败时显示服务商的错误', async ({ page, allowed }) => {
  allowed.push(/TestCodeSender/);
  const form = page.getByRole('dialog');
  const row = page.getByRole('row', { name: '短信' });
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/users/sign-in`);
  await row.getByRole('button', { name: '配置' }).click();
  const settings = {
    SecretId: 'id',
    SecretKey: 'key',
    'SDK AppID': '14',
    短信签名: '小店',
    '模板 ID': '7',
    模板变量: 'code，min',
  };
  for (const [label, value] of Object.entries(settings)) await form.getByLabel(label).fill(value);
  await form.getByLabel('接口地址').fill(`http://${hostOf(sms)}`);
  await form.getByRole('button', { name: '保存' }).click();
  await expect(row).toContainText('小店');
  await expectFits(page);

  smsStatus = 'FailedOperation.SignatureIncorrectOrUnapproved';
  await row.getByRole('button', { name: '发送测试验证码' }).click();
  await form.getByLabel('手机号').fill('13800000001');
  await form.getByRole('button', { name: '发送' }).click();
  await expect(form.getByText(smsStatus)).toBeVisible();
  smsStatus = 'Ok';
  await form.getByRole('button', { name: '发送' }).click();
  await expect(page.getByText('已向 13800000001 发送测试验证码')).toBeVisible();
  expect(smsRequests.at(-1)).toMatchObject({
    PhoneNumberSet: ['+8613800000001'],
    SignName: '小店',
    TemplateParamSet: ['123456', '10'],
  });

  await row.getByRole('button', { name: '修改发送配置' }).click();
  await form.getByLabel('发送方式').selectOption('function');
  await form.getByLabel('云函数名称').fill('send-sms');
  await form.getByRole('button', { name: '保存' }).click();
  await expect(row).toContainText('send-sms');
});

test('a developer can create a key but cannot set a sender', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'developer', env));
  await page.goto(`${env}/users/sign-in`);
  await expect(page.getByRole('row', { name: 'E-mail' }).getByRole('button', { name: 'Set up' })).toBeDisabled();
  await page.getByRole('button', { name: 'Create publishable key' }).click();
  await expect(page.getByRole('row', { name: /pk_/ })).toBeVisible();
});
