// Data as a shop's owner reads it: by names, and not by ids.
import { randomBytes } from 'node:crypto';
import type { BsonDocument } from '../../src/api/types.ts';
import { addOperator, apiOf, type Call, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { runInMiniProgram } from '../miniProgram.ts';

const env = cluster?.env ?? '';
const newId = () => randomBytes(16).toString('hex');
const TEXTS = {
  en: { one: '1 document', open: 'Open the document', edit: 'Edit address', save: 'Save', file: 'Open the file' },
  zh: { one: '1 个文档', open: '打开文档', edit: '编辑 address', save: '保存', file: '打开文件' },
};

async function addCollection(call: Call, documents: BsonDocument[]): Promise<string> {
  const collection = newName('orders');
  await call('Data/Execute', { env, createCollection: { collection } });
  await call('Data/Execute', { env, insert: { collection, documents } });
  return collection;
}

const find = async (call: Call, collection: string, filter: BsonDocument) =>
  (await call('Data/Execute', { env, find: { collection, filter } })).found?.documents ?? [];

for (const width of [390, 1366]) {
  for (const language of ['en', 'zh'] as const) {
    test(`an order is found by name, corrected and followed, at ${width} px in ${language}`, async ({ page }) => {
      const [call, texts, devUser] = [await apiOf(), TEXTS[language], newName('fang')];
      const picture = (name: string) => page.screenshot({ path: test.info().outputPath(`${name}.png`) });
      await page.setContent('<body style="background: teal">');
      const path = `${newName('pictures')}/蛋糕.png`;
      const content = (await page.screenshot()).toString('base64');
      await call('Storage/Put', { env, file: { path, contentType: 'image/png' }, content });
      const other = (at: number) => ({ _id: newId(), customer: `李明 ${at}`, total: at, address: '上海市南京路 1 号' });
      const collection = await addCollection(
        call,
        Array.from({ length: 150 }, (_, at) => other(at)),
      );
      const order = {
        customer: '王芳 Wang Fang',
        total: 88,
        address: '杭州市文三路 9 号',
        photo: `cloud://${env}.${env}/${path}`,
      };
      await runInMiniProgram(
        await (await page.request.get('/sdk/wx-cloud.js')).text(),
        `require('./wx-cloud.js').install({ url: '${cluster?.http[0]}', devUser: '${devUser}' });
wx.cloud.init({ env: '${env}' });
wx.cloud.database().collection('${collection}').add({ data: ${JSON.stringify(order)} }).then(console.log, console.error);`,
      );

      await page.setViewportSize({ width, height: 800 });
      await prefer(page, { language });
      await signIn(page);
      await page.goto(`${env}/data/${collection}`);
      const grid = page.getByRole('grid');
      await expect(grid.getByRole('gridcell', { name: /^李明/ }).first()).toBeInViewport({ ratio: 1 });
      await picture('1-list');
      await page.getByRole('searchbox', { name: /^(Filter|筛选条件)$/ }).fill(language === 'zh' ? '王芳' : 'fang WANG');
      await page.keyboard.press('Enter');
      await expect(page.getByText(texts.one, { exact: true })).toBeVisible();
      await expect(grid.getByRole('gridcell', { name: order.customer })).toBeInViewport({ ratio: 1 });
      await expectFits(page);
      await picture('2-found');
      await grid.evaluate((element) => element.scrollTo(element.scrollWidth, 0));
      for (const box of await grid.getByRole('checkbox').all()) {
        await expect(box.locator('..')).toHaveCSS('background-color', /^rgb\(/);
      }
      await picture('3-scrolled');
      await grid.evaluate((element) => element.scrollTo(0, 0));

      await grid.getByRole('link', { name: texts.open }).click();
      const panel = page.getByRole('complementary').filter({ hasText: order.customer });
      await panel.getByRole('listitem').filter({ hasText: 'address' }).hover();
      await panel.getByRole('button', { name: texts.edit }).click();
      await panel.getByRole('textbox', { name: 'address' }).fill('杭州市文三路 19 号');
      await panel.getByRole('button', { name: texts.save, exact: true }).click();
      await expect.poll(async () => (await find(call, collection, { address: '杭州市文三路 19 号' })).length).toBe(1);
      await expect(panel.getByRole('link', { name: texts.file }).locator('img')).toHaveJSProperty('naturalWidth', 128);
      await expectAccessible(page);
      await picture('4-corrected');

      const openid = `dev-${devUser}`;
      await panel.getByRole('link', { name: openid }).click();
      await expect(page.getByRole('complementary', { name: openid })).toBeVisible();
      await expect(page.getByRole('link', { name: openid, includeHidden: true })).toBeAttached();
      await picture('5-user');
      await page.goBack();
      await panel.getByRole('link', { name: texts.file }).click();
      await expect(page.getByRole('complementary', { name: '蛋糕.png' }).locator('img')).toHaveJSProperty('naturalWidth', 1280);
      await picture('6-picture');
    });
  }
}

test('an editor sees and chooses a reference by its label, and a new document has the usual fields', async ({ page }) => {
  const call = await apiOf();
  const [yoga, judo] = [newId(), newId()];
  const classes = await addCollection(call, [
    { _id: yoga, title: 'Yoga', cost: 'secret' },
    { _id: judo, title: 'Judo' },
  ]);
  const collection = await addCollection(call, [{ _id: 'a', name: 'Ann', classId: yoga }]);
  const editor = await addOperator(call, 'editor');
  const reference = { collection: classes, labelField: 'title' };
  const fields = [
    { name: 'name', kind: 'text' },
    { name: 'classId', label: 'Class', kind: 'reference', reference },
  ];
  await call('Forms/SetForm', { form: { env, collection, fields, editors: [editor.username] } });
  await page.setViewportSize({ width: 390, height: 800 });
  await signIn(page, editor);
  await page.goto('forms');
  await expect(page.getByText('Yoga')).toBeVisible();
  await expect(page.getByRole('link', { name: 'Yoga' })).toHaveCount(0);
  await page.getByRole('button', { name: 'Edit', exact: true }).click();
  await page.getByRole('combobox', { name: 'Class' }).selectOption('Judo');
  await page.screenshot({ path: test.info().outputPath('reference.png') });
  await page.getByRole('button', { name: 'Save' }).click();
  await expect.poll(() => find(call, collection, {})).toEqual([{ _id: 'a', name: 'Ann', classId: judo }]);

  const owner = await page.context().browser()?.newPage();
  if (!owner) throw new Error('there is no browser');
  await signIn(owner);
  await owner.goto(`${cluster?.http[0]}/console/forms?form=${env}/${collection}`);
  await owner.getByRole('link', { name: 'Judo' }).click();
  await expect(owner.getByRole('complementary', { name: judo })).toContainText('Judo');
  await owner.goto(`${cluster?.http[0]}/console/${env}/data/${collection}`);
  await expect(owner.getByRole('gridcell', { name: 'Ann' })).toBeVisible();
  await owner.getByRole('button', { name: 'New document' }).click();
  await expect(owner.getByRole('textbox', { name: 'Document as JSON' })).toHaveText(/"name": "",\s*"classId": ""/);
  await owner.close();
});

test('200,000 orders open within 300 ms, and are searched within a second @speed @benchmark', async ({ page }) => {
  const [ORDERS, BATCH, ROUNDS] = [200_000, 1000, 5];
  const call = await apiOf();
  const order = (at: number) => ({
    _id: newId(),
    _openid: `o${newId().slice(5)}`,
    number: `NO${1e9 + at}`,
    customer: at % (ORDERS / ROUNDS) ? `李明 ${at}` : `王芳 Fang${at / (ORDERS / ROUNDS)}`,
    status: at % 20 ? 'shipped' : 'paid',
    total: at % 900,
    address: { city: '杭州', street: `文三路 ${at % 500} 号`, phone: String(13_800_000_000 + at) },
    items: [1, 2].map((count) => ({ sku: `sku-${(at * count) % 700}`, title: '龙井茶 250 g', count })),
  });
  const batch = (from: number) => Array.from({ length: BATCH }, (_, at) => order(from + at));
  const collection = await addCollection(call, batch(0));
  for (let at = BATCH; at < ORDERS; at += BATCH)
    await call('Data/Execute', { env, insert: { collection, documents: batch(at) } });
  await signIn(page);
  /** Milliseconds from the next click or key to the first frame whose grid has `text`. */
  const untilShown = async (text: string, act: () => Promise<void>) => {
    const watching = await page.evaluateHandle((wanted) => {
      let began = 0;
      for (const type of ['pointerdown', 'keydown'])
        addEventListener(type, () => (began ||= performance.now()), { capture: true });
      const { promise, resolve } = Promise.withResolvers<number>();
      const look = () => {
        if (began && document.querySelector('[role=grid]')?.textContent.includes(wanted)) resolve(performance.now() - began);
        else requestAnimationFrame(look);
      };
      look();
      return { promise };
    }, text);
    await act();
    return Math.round(await watching.evaluate(({ promise }) => promise));
  };
  const small = await addCollection(call, [{ _id: 'a', name: 'Ann' }]);
  const [opened, found]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    await page.goto(`${env}/data/${small}`);
    await expect(page.getByRole('gridcell', { name: 'Ann' })).toBeVisible();
    opened.push(await untilShown('李明', () => page.getByRole('link', { name: collection }).first().click()));
    await page.getByRole('searchbox', { name: 'Filter' }).fill(`王芳 fang${round}`);
    found.push(await untilShown(`Fang${round}`, () => page.keyboard.press('Enter')));
  }
  console.log(`first page: ${opened.join(', ')} ms; search: ${found.join(', ')} ms`);
  const median = (times: number[]) => times.toSorted((a, b) => a - b)[(ROUNDS - 1) / 2];
  expect.soft(median(opened)).toBeLessThan(300);
  expect(median(found)).toBeLessThan(1000);
});
