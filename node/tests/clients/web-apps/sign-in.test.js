'use strict';
// The unmodified js-sdk 3 in Chromium, with a publishable key and with codes by e-mail and SMS.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { open } = require('../browser/chromium');
const { BINARY, start, succeed } = require('../../lib/processes');
const { retry } = require('../../lib/wait');
const {
  auth: post, cleanups, cli, createCollection, createEnv, deploy, devFolder, doctor, env, listen, packages, secretFile, urls, write,
} = require('./harness');

const PASSWORD = 'correct-horse-1';
let chromium;
let turn = 0;

before(async () => {
  [chromium] = await Promise.all([open([3]), createEnv()]);
});
after(() => chromium.close());

/** A page of a new visitor, on the next node. */
async function visit(accessKey) {
  const page = await chromium.visit(3);
  await page.evaluate(({ host, ...options }) => {
    globalThis.app = globalThis.cloudbase.init(options);
    globalThis.app.registerHost(host, 'http');
    globalThis.auth = globalThis.app.auth();
  }, { env, accessKey, host: new URL(urls[turn++ % urls.length]).host });
  /** Calls a method of `auth`, or one that an earlier call has returned. Returns the user or the error. */
  const call = (method, argument) => page.evaluate(async ([name, given]) => {
    const { data, error } = await (globalThis.next?.[name] ?? globalThis.auth[name].bind(globalThis.auth))(given);
    if (!error) globalThis.next = data;
    return error ? { error: error.status ?? error.code, message: error.message } : data.user ?? {};
  }, [method, argument]);
  const succeed = async (...words) => {
    const outcome = await call(...words);
    assert.equal(outcome.error, undefined, outcome.message);
    return outcome;
  };
  return { page, call, succeed };
}

/** The code that a development cluster without a sender has logged. */
function logged(address) {
  const files = fs.readdirSync(devFolder).map((name) => path.join(devFolder, name, 'node.log')).filter((file) => fs.existsSync(file));
  const logs = files.flatMap((file) => fs.readFileSync(file, 'utf8').split('\n'));
  const lines = logs.filter((line) => line.includes(`code for ${address} in ${env}: `)).sort();
  return /: (\d{6})/.exec(lines.at(-1).split(' in ')[1])[1];
}

test('AU03 AU13 AU14: one user has an address and a phone, changes the address, and sets a password by code', async () => {
  const { succeed, call } = await visit();
  await succeed('signUp', { email: 'Bo@example.com', password: 'weak' });
  const token = logged('bo@example.com');
  assert.match((await call('verifyOtp', { token })).message, /a password must have.*same verification code/);
  await succeed('signUp', { email: 'Bo@example.com', password: PASSWORD, nickname: '小波' });
  const { id } = await succeed('verifyOtp', { token });
  await succeed('updateUser', { phone: '13800000002' });
  await succeed('verifyOtp', { phone: '13800000002', token: logged('+86 13800000002') });
  await succeed('updateUser', { email: 'bo@example.org' });
  const changed = await succeed('verifyOtp', { email: 'bo@example.org', token: logged('bo@example.org') });
  assert.deepEqual([changed.id, changed.email, changed.phone], [id, 'bo@example.org', '+86 13800000002']);
  const [listed] = await cli('user', 'list', '--username', id);
  assert.deepEqual([listed.email, listed.phone], [changed.email, changed.phone]);
  await succeed('reauthenticate');
  assert.match((await call('updateUser', { nonce: logged('bo@example.org'), password: 'weak' })).message, /a password must have/);
  await succeed('updateUser', { nonce: logged('bo@example.org'), password: 'second-horse-2' });
  for (const name of [{ phone: '13800000002' }, { email: 'bo@example.org' }]) {
    assert.equal((await succeed('signInWithPassword', { ...name, password: 'second-horse-2' })).id, id);
  }
  const former = await call('signInWithPassword', { email: 'bo@example.com', password: 'second-horse-2' });
  assert.equal(former.error, 'invalid_username_or_password');
});

test('addresses and codes are accepted as people type and paste them', async () => {
  const wide = (text) => text.replace(/./g, (sign) => String.fromCharCode(sign.charCodeAt(0) + 0xfee0));
  const number = '13800000005';
  const { succeed } = await visit();
  for (const [kind, address, spellings] of [
    ['phone', `+86 ${number}`, [`\u202d${number}\u202c`, wide(number), '138\u00a00000\u00a00005', `86${number}`, `0086${number}`, `(+86)${number}`]],
    ['phone', '+852 61230000', ['+85261230000', '+852 6123 0000']],
    ['phone', '+1 2025550173', ['+12025550173']],
    ['email', 'di@example.com', ['di＠example.com', 'di@example。com']],
  ]) {
    const ids = new Set();
    for (const [index, spelling] of spellings.entries()) {
      await succeed('signInWithOtp', { [kind]: spelling });
      const code = logged(address);
      const user = await succeed('verifyOtp', { token: index % 2 ? wide(code) : code.replace(/.../, '$& ') });
      assert.deepEqual([user[kind], ids.add(user.id).size], [address, 1], spelling);
    }
  }
});

test('an anonymous user who verifies an address is no longer anonymous', async () => {
  const { access_token, refresh_token, sub } = await post('signin/anonymously', {});
  const email = 'cy@example.com';
  const { verification_id } = await post('verification', { email }, access_token);
  const { verification_token } = await post('verification/verify', { verification_id, verification_code: logged(email) });
  assert.equal((await post('user/basic/edit', { email, verification_token }, access_token)).status, 200);
  const renewed = await post('token', { grant_type: 'refresh_token', refresh_token });
  const claims = JSON.parse(Buffer.from(renewed.access_token.split('.')[1], 'base64url'));
  assert.deepEqual([claims.sub, claims.login_type], [sub, 'EMAIL']);
});

test('AU14: nobody claims an address that they have not verified', async () => {
  const verified = async (email, token) => {
    const { verification_id } = await post('verification', { email }, token);
    return (await post('verification/verify', { verification_id, verification_code: logged(email) })).verification_token;
  };
  const { access_token: eve } = await post('signup', { username: 'eve_eve', password: PASSWORD });
  const email = 'victim@example.com';
  const own = await verified('eve@example.com', eve);
  // Eve asks for a code that she cannot read, while its owner verifies another one.
  await post('verification', { email }, eve);
  await verified(email);
  for (const [route, body] of [
    ['user/basic/edit', { email }],
    ['user/basic/edit', { email, verification_token: own }],
    ['signup', { email, password: PASSWORD }],
    ['signup', { email, verification_token: own }],
    ['signin', { username: 'bo@example.org', verification_token: own }],
    ['reset', { email: 'bo@example.org', verification_token: own, new_password: PASSWORD }],
  ]) {
    assert.equal((await post(route, body, eve)).error, 'invalid_verification_code', route);
  }
  assert.equal((await post('user/me', undefined, eve)).email, undefined);
});

/** Starts a mail server, and returns its address and the list of what it receives. */
async function startSmtp(options) {
  const mails = [];
  const smtp = new (packages('smtp-server').SMTPServer)({
    allowInsecureAuth: true,
    disableReverseLookup: true,
    onAuth: ({ username, password }, _, done) => done(password === 'smtp-secret' ? null : new Error('wrong password'), { user: username }),
    onData: async (stream, { envelope, hostNameAppearsAs: greeting }, done) => {
      const mail = await packages('postal-mime').parse(Buffer.concat(await stream.toArray()));
      mails.push({ ...mail, greeting, receivers: envelope.rcptTo.map(({ address }) => address) });
      done();
    },
    ...options,
  });
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => smtp.close());
  smtp.on('error', () => {});
  return { mails, host: `127.0.0.1:${smtp.server.address().port}` };
}

test("a sender's name needs no quotes, and adds no header", async () => {
  const { mails, host } = await startSmtp({ authOptional: true });
  const set = (from) => cli('auth', 'sender', 'set', 'email', '--url', `smtp+plain://${host}`, '--from', from);
  for (const [typed, name = typed] of [['Tea Co., Ltd.'], ['茶叶(杭州)有限公司'], ['Tea: "A"; B'], ['"Tea, Ltd."', 'Tea, Ltd.']]) {
    await set(`${typed} <n@example.com>`);
    await cli('auth', 'sender', 'test', 'ann@example.com');
    assert.deepEqual(mails.shift().from, { name, address: 'n@example.com' });
  }
  for (const from of ['A\r\nBcc: b@example.com <n@example.com>', 'A <a@example.com>, B <b@example.com>']) await assert.rejects(set(from), /not valid/);
});

test('a mail server with only RSA key exchange is refused with the remedy', async () => {
  const { host } = await startSmtp({ secure: true, ciphers: 'AES128-GCM-SHA256', maxVersion: 'TLSv1.2' });
  await cli('auth', 'sender', 'set', 'email', '--url', `smtps://${host}`, '--from', 'n@example.com');
  await assert.rejects(cli('auth', 'sender', 'test', 'ann@example.com'), /RSA key exchange.*--function NAME`/);
});

test('AU03 AU05 AU13: sign-up and password reset through an SMTP server', async () => {
  const { mails, host } = await startSmtp();
  const set = (secret, scheme = 'smtp+plain') => cli(
    'auth', 'sender', 'set', 'email', '--url', `${scheme}://${host}`, '--user', 'shop',
    '--secret-file', secretFile(secret), '--from', '小店 <noreply@example.com>', '--subject', '验证码', '--template', '您的验证码是 {code}。',
  );
  await set('wrong');
  await assert.rejects(cli('auth', 'sender', 'test', 'ann@example.com'), /wrong password/);
  // The server's certificate is not trusted, and nothing is sent without TLS instead.
  await set('smtp-secret', 'smtp');
  await assert.rejects(cli('auth', 'sender', 'test', 'ann@example.com'), /certificate/i);
  await set('\ufeffsmtp-secret\r\n');
  assert.doesNotMatch(JSON.stringify(await cli('auth', 'sender', 'list')), /smtp-secret/);
  const received = (to) => {
    const { receivers, from, subject, text } = mails.shift();
    assert.deepEqual([receivers, from.name, subject], [[to], '小店', '验证码']);
    return /^您的验证码是 (\d{6})。/.exec(text)[1];
  };

  const [{ key }] = await cli('key', 'create', '--publishable', '--env', env);
  const ann = await visit(key);
  await ann.succeed('signUp', { email: 'ann@example.com', password: PASSWORD });
  const token = received('ann@example.com');
  assert.equal((await ann.call('verifyOtp', { token: token === '000000' ? '000001' : '000000' })).error, 'invalid_verification_code');
  assert.equal((await ann.succeed('verifyOtp', { token })).email, 'ann@example.com');
  assert.match((await ann.call('resetPasswordForEmail', 'ann@example.com')).message, /too many codes.*wait \d+ s/);

  // Another user, who need not wait for that minute.
  const { access_token: earlier } = await post('signin', { username: 'bo@example.org', password: 'second-horse-2' });
  const bo = await visit(key);
  await bo.succeed('resetPasswordForEmail', 'bo@example.org');
  const nonce = received('bo@example.org');
  assert.match((await bo.call('updateUser', { nonce, password: 'weak' })).message, /a password must have/);
  assert.equal((await bo.succeed('updateUser', { nonce, password: 'third-horse-3' })).email, 'bo@example.org');
  assert.equal((await post('user/me', undefined, earlier)).status, 401);
  assert.equal((await post('signin', { username: 'bo@example.org', password: 'second-horse-2' })).status, 400);
  assert.equal((await bo.call('resetPasswordForEmail', 'nobody@example.com')).error, 'user_not_found');
  assert.deepEqual(mails, []);
});

test('AU05: sign-in by SMS', async () => {
  const messages = [];
  const { url } = await listen(async (request, response) => {
    messages.push(JSON.parse(Buffer.concat(await request.toArray())));
    response.end('{"Response":{"SendStatusSet":[{"Code":"Ok"}]}}');
  });
  await cli('auth', 'sender', 'set', 'sms', '--provider', 'tencent', '--url', url, '--user', 'id', '--secret-file', secretFile('key'),
    '--from', '小店', '--template', '7', '--app-id', '14', '--country', '86', '--country', '85');
  for (const [phone, email] of [['13800000003', undefined], ['13800000002', 'bo@example.org']]) {
    const { succeed } = await visit();
    await succeed('signInWithOtp', { phone });
    const { PhoneNumberSet, TemplateParamSet: [token] } = messages.shift();
    const user = await succeed('verifyOtp', { token });
    assert.deepEqual([PhoneNumberSet, user.phone, user.email || undefined], [[`+86${phone}`], `+86 ${phone}`, email]);
  }
  assert.match((await post('verification', { phone_number: '+88 6912345678' })).error_description, /calling code \+886;/);
  // Release 0.3 proposed the calling code 85 for this number.
  await post('verification', { phone_number: '+85 261230001' });
  assert.deepEqual(messages.shift().PhoneNumberSet, ['+85261230001']);
  for (const phone_number of ['0085261230001', '+85 2061230001', '＋８５２ 6123 0001']) {
    assert.match((await post('verification', { phone_number })).error_description, /too many codes were sent to this address/);
  }
  await cli('policy', 'set', 'sign_up_by_code=false');
  await retry(async () => assert.equal((await post('verification', { phone_number: '13800000004' })).error, 'provider_not_enabled'));
});

test('AU23: a publishable key gives what the rules give a visitor, until it is revoked', async () => {
  const [open, own, guestbook] = await Promise.all([createCollection(), createCollection(), createCollection()]);
  await cli('rules', 'set', open, 'readonly');
  await cli('rules', 'set', guestbook, 'custom', '--rule', JSON.stringify({ read: 'auth != null', create: true }));
  for (const name of [open, own, guestbook]) await cli('db', 'insert', name, '{"_id": "a"}');
  await deploy({ who: '(event, context) => JSON.parse(context.environment).TCB_UUID ?? ""' });
  const [{ key }] = await cli('key', 'create', '--publishable', '--env', env);
  assert.match(key, /^pk_/);
  const attempt = ({ page }) => page.evaluate(async (names) => {
    const outcome = (promise) => promise.then((result) => result.code ?? result.data?.length ?? 'added', (error) => error.code ?? error.message);
    const collections = names.map((name) => globalThis.app.database().collection(name));
    return Promise.all(collections.flatMap((collection) => [outcome(collection.where({ _id: 'a' }).get()), outcome(collection.add({ n: 1 }))]));
  }, [open, own, guestbook]);
  const visitor = await visit(key);
  const DENIED = 'DATABASE_PERMISSION_DENIED';
  assert.deepEqual(await attempt(visitor), [1, DENIED, DENIED, DENIED, DENIED, 'added']);
  const call = () => visitor.page.evaluate(() => globalThis.app.callFunction({ name: 'who' }).then((result) => result.code ?? result.result, (error) => error.message));
  await cli('policy', 'set', 'invoke_default=auth != null');
  await retry(async () => assert.match(await call(), /PERMISSION_DENIED|not allow/));
  await cli('policy', 'set', 'invoke.who=true');
  await retry(async () => assert.equal(await call(), ''));
  assert.doesNotMatch(await doctor(), /secret_key_in_browser/);

  await cli('key', 'delete', key);
  for (const outcome of await attempt(visitor)) assert.match(outcome, /CREDENTIALS|publishable key does not exist/);
  const [secret] = await cli('key', 'create', '--env', env);
  assert.equal((await attempt(await visit(`${secret.secret_id}.${secret.secret_key}`)))[2], 1);
  await retry(async () => assert.match(await doctor(), new RegExp(`a page of ${chromium.origin} has sent the secret key`)));
});

test('yunbase dev prints codes until it has a sender, and greets a mail server with its public name', async (t) => {
  const port = Number(process.env.YUNBASE_TEST_PORT || 17600) + 470;
  const folder = write({});
  const options = { cwd: folder, env: { ...process.env, YUNBASE_PUBLIC_URL: 'https://api.example.test:8443' }, stdio: ['ignore', 'ignore', 'pipe'] };
  const dev = start(BINARY, ['dev', '--nodes', '1', '--port', port, '--dir', `${folder}/dev`, '--ephemeral'], options);
  t.after(() => dev.stop('SIGINT'));
  await retry(() => succeed(BINARY, ['policy', 'set', 'sign_up_by_code=true', '--target', `${folder}/dev`]));
  await retry(async () => {
    await fetch(`http://127.0.0.1:${port}/auth/v1/verification`, { method: 'POST', body: '{"email":"dee@example.com"}' });
    assert.match(dev.log, /verification code for dee@example.com in demo: \d{6}\n/);
  });
  const { mails, host } = await startSmtp({ authOptional: true });
  const sender = (...words) => succeed(BINARY, ['auth', 'sender', ...words, '--target', `${folder}/dev`]);
  await retry(() => sender('set', 'email', '--url', `smtp+plain://${host}`, '--from', 'n@example.com'));
  await sender('test', 'ann@example.com');
  assert.equal(mails[0].greeting, 'api.example.test');
});
