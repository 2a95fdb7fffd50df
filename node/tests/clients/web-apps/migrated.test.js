'use strict';
// Web code after `yunbase migrate`, with each generation of js-sdk in Chromium.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { open } = require('../browser/chromium');
const { packagesOf } = require('../js-sdk-3/harness');
const { codeOf } = require('../../lib/pages');
const { retry } = require('../../lib/wait');
const { cli, createEnv, knownEverywhere, launch, listen, newName, packages, secretFile, urls, write } = require('./harness');

const esbuild = packagesOf('YUNBASE_BROWSER_DIR', path.join(__dirname, '../browser'))('esbuild');
const PASSWORD = 'a-long-Password-1';
const old = newName();

/** @param {number} major */
const treeOf = (major) => process.env[`YUNBASE_JS_SDK_${major}_DIR`] || path.join(__dirname, `../js/js-sdk-${major}`);
/** @type {Record<string, string>} The folder in which each version is installed. */
const TREES = { 1: treeOf(1), 2: treeOf(2), 3: treeOf(3), '3.3': process.env.YUNBASE_WEB_APPS_DIR || __dirname };

const ADMIN = `import cloudbase from '@cloudbase/js-sdk';
const app = cloudbase.init({ env: '${old}', region: 'ap-shanghai', clientId: 'id-of-the-vendor' });
const auth = app.auth();
const failed = (error: any) => error.code + error.message;
Object.assign(window, {
  app,
  signIn: (username: string, password: string) =>
    (auth.signIn ? auth.signIn({ username, password }) : auth.signInWithUsernameAndPassword(username, password)).then(() => {}),
  work: async () => [
    await app.database().collection('banners').get().then((it) => it.code ?? it.data[0].title, failed),
    await app.callFunction({ name: 'report' }).then((it) => it.code ?? it.result, failed),
  ],
});
`;

/** @type {Awaited<ReturnType<typeof open>>} */
let chromium;
let migrated = '';

before(async () => {
  [chromium] = await Promise.all([open([1]), createEnv()]);
  const folder = write({
    'miniprogram/app.json': '{}',
    'miniprogram/app.js': 'App({})',
    'project.config.json': { miniprogramRoot: 'miniprogram', cloudfunctionRoot: 'cloudfunctions' },
    'cloudfunctions/report/index.js': 'exports.main = async () => 42;',
    'admin/api.ts': ADMIN,
  });
  const [{ findings }] = await cli('migrate', folder, '--url', urls[0]);
  migrated = fs.readFileSync(path.join(folder, 'admin/api.ts'), 'utf8');

  // The owner writes the manual's rule for an admin's collection, and pastes the report's invoke rule.
  const [{ uid }] = await cli('user', 'create', 'manager', '--password-file', secretFile(PASSWORD));
  await cli('user', 'create', 'customer', '--password-file', secretFile(PASSWORD));
  const advised = (/** @type {string} */ name) => {
    const { message } = findings.find((/** @type {{name?: string}} */ finding) => finding.name === name);
    return JSON.parse(`{${message.match(/`(".*?)`/)[1].replaceAll('UID', uid).replace('.NAME', `.${name}`)}}`);
  };
  const file = JSON.parse(fs.readFileSync(path.join(folder, 'yunbase.json'), 'utf8'));
  const isManager = `auth.uid in ['${uid}']`;
  file.collections.banners = { rules: { read: isManager, write: isManager } };
  Object.assign(file.policy, advised('report'));
  await cli('deploy', write({ 'yunbase.json': file }, folder));
  await cli('db', 'insert', 'banners', '{"title": "Sale"}');
  await knownEverywhere(old);
});
after(() => chromium.close());

/**
 * Opens a page with a bundle of `contents`. Requests for other machines are stopped, and listed in `outside`.
 * @param {string} version
 * @param {string} contents
 */
async function visit(version, contents) {
  const { outputFiles: [bundle] } = await esbuild.build({
    stdin: { contents, loader: 'ts', resolveDir: path.resolve(TREES[version]) },
    bundle: true, write: false, logLevel: 'silent', define: { global: 'globalThis' },
  });
  const html = '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script src="/app.js"></script>';
  const site = await listen((request, response) => response.end(request.url === '/' ? html : bundle.contents));
  const page = await chromium.visit(1);
  /** @type {string[]} */
  const outside = [];
  await page.route((/** @type {URL} */ url) => url.hostname !== '127.0.0.1', (/** @type {any} */ route) => {
    outside.push(route.request().url());
    return route.abort();
  });
  await page.goto(site.url);
  return { page, outside };
}

for (const version of Object.keys(TREES)) {
  test(`an admin on js-sdk ${version} uses only the cluster, and serves only the staff`, async () => {
    const { page, outside } = await visit(version, migrated);
    await page.evaluate(`signIn('manager', '${PASSWORD}')`);
    await page.reload();
    assert.deepEqual(await page.evaluate('work()'), ['Sale', 42]);
    await page.evaluate(`signIn('customer', '${PASSWORD}')`);
    for (const result of await page.evaluate('work()')) assert.match(result, /PERMISSION_DENIED/);
    assert.deepEqual(outside, []);
  });
}

for (const version of ['1', '3.3']) {
  test(`the manual's lines for older versions sign in with js-sdk ${version}`, async () => {
    const [, lines] = codeOf('reference/api.md#browsers');
    const local = lines.replaceAll('https', 'http').replaceAll('db.example.com', new URL(urls[0]).host);
    const { page, outside } = await visit(version, ADMIN.replace(/, clientId.*/, `});${local}`));
    await page.evaluate(`signIn('manager', '${PASSWORD}')`);
    assert.deepEqual([await page.evaluate('work()'), outside], [['Sale', 42], []]);
  });
}

test('a call of a data model says that they are not supported', async () => {
  const { page } = await visit('3', migrated);
  await page.evaluate(`signIn('manager', '${PASSWORD}')`);
  assert.match(await page.evaluate('app.models.goods.list({}).catch((error) => error.message)'), /data models are not supported/);

  const { models } = packages('@cloudbase/wx-cloud-client-sdk').init(launch().cloud);
  await assert.rejects(models.goods.list({}), /data models are not supported/);
  await retry(async () => {
    const span = (await cli('trace')).find(({ target }) => target === 'lowcode-datasource');
    assert.match(span.message, /data models are not supported/);
    assert.doesNotMatch(JSON.stringify(span), /deploy/);
  });
});
