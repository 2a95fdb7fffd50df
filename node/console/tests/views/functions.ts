import type { Page } from '@playwright/test';
import type {
  FunctionConfig,
  FunctionFigures,
  FunctionInfo,
  FunctionLogEntry,
  FunctionVersion,
  SourceFile,
} from '../../src/api/types.ts';
import { type Answers, Failure } from '../fake.ts';
import type { View } from './index.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const now = Date.now();

const INDEX = `const cloud = require('wx-server-sdk')
const { total } = require('./lib/total')

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV })
const db = cloud.database()

// Pays an order of the user who calls.
exports.main = async (event) => {
  const { OPENID } = cloud.getWXContext()
  const { data: order } = await db.collection('orders').doc(event.order).get()
  if (order._openid !== OPENID) throw new Error('this order is somebody else\\'s')
  console.log('pay', event.order, total(order))
  return { paid: total(order) }
}
`;

const file = (path: string, text: string): SourceFile => ({ path, text, bytes: text.length });
const files: SourceFile[] = [
  { path: 'assets/receipt.png', bytes: 48_213 },
  file('config.json', '{\n  "triggers": []\n}\n'),
  file('index.js', INDEX),
  file('lib/total.js', 'exports.total = (order) => order.items.reduce((sum, item) => sum + item.price, 0)\n'),
  file('package.json', '{\n  "name": "pay-order",\n  "dependencies": { "wx-server-sdk": "^4.0.0" }\n}\n'),
];

const config: FunctionConfig = {
  handler: 'index.main',
  timeoutS: 20,
  memoryMib: 256,
  concurrency: 1,
  timers: [
    {
      name: 'reminders',
      cron: '0 30 9 * * 1,5 *',
      timeZone: 'Asia/Shanghai',
      missed: 'once',
      message: '',
      nextMs: [5, 77, 173].map((hours) => now + hours * HOUR),
    },
    {
      name: 'month-end',
      cron: '0 0 22 L * * *',
      timeZone: 'UTC',
      missed: 'skip',
      message: '',
      nextMs: [now + 300 * HOUR],
    },
  ],
  changes: [{ name: 'paid', collection: 'orders', kinds: ['insert', 'update'], filter: '{"paid":true}', retries: 5 }],
  httpPaths: ['/pay', '/hooks/payment'],
  allowedHosts: ['api.mch.weixin.qq.com'],
  repeatable: false,
};

const version = (number: number, hours: number, createdBy: string, digest = `d${number}`): FunctionVersion => ({
  number,
  digest,
  bytes: 61_000 + number * 700,
  files: 5,
  config: { ...config, timeoutS: number > 5 ? 20 : 5 },
  createdAtMs: now - hours * HOUR,
  createdBy,
});
const versions = [
  version(7, 2, 'operator:ann'),
  version(6, 26, 'operator:ann', 'd5'),
  version(5, 30, 'operator:li.wei'),
  version(4, 200, 'key:ci'),
];

const functionOf = (name: string, live = versions[0]): FunctionInfo => ({
  name,
  version: live,
  variables: { REGION: 'cn-east', GREETING: '你好 <b>world</b> \u202eevil' },
  secrets: ['PAYMENT_KEY'],
  updatedAtMs: now - 2 * HOUR,
});
const pay = functionOf('pay-order');

const figures = (name: string, calls: number, errors: number, p50Ms: number, p99Ms: number, coldStarts = 2): FunctionFigures => ({
  name,
  calls,
  errors,
  coldStarts,
  p50Ms,
  p99Ms,
  lastError: errors ? 'FUNCTION_INVOCATION_FAILED' : '',
  lastErrorAtMs: errors ? now - 3 * MINUTE : 0,
});

const call = (at: number, changes: Partial<FunctionLogEntry> = {}): FunctionLogEntry => ({
  requestId: `8f2c41d0-${at}`,
  function: 'pay-order',
  number: 7,
  startedAtMs: now - at * MINUTE,
  tookUs: 2_100 + at * 317,
  outcome: 'ok',
  message: '',
  source: 'call',
  cold: false,
  memoryKib: 52_000,
  lines: [{ atMs: now - at * MINUTE, level: 'info', text: `pay order-${at} ${at * 12.5}` }],
  cutBytes: 0,
  node: 1 + (at % 3),
  ...changes,
});
const failed = call(3, {
  outcome: 'FUNCTION_INVOCATION_FAILED',
  message: "this order is somebody else's",
  tookUs: 8_400,
  cold: true,
  lines: [
    { atMs: now - 3 * MINUTE, level: 'info', text: 'pay order-3 <script>alert(1)</script>' },
    { atMs: now - 3 * MINUTE + 4, level: 'warn', text: 'the price has changed since it was shown' },
    {
      atMs: now - 3 * MINUTE + 8,
      level: 'error',
      text: "Error: this order is somebody else's\n    at exports.main (/function/index.js:11:41)",
    },
  ],
});
const calls = [
  ...Array.from({ length: 14 }, (_, at) => call(30 - at, at % 5 ? {} : { source: 'timer', lines: [] })),
  failed,
  call(2, { source: 'http' }),
  call(1, { source: 'invoke' }),
];

export const answers: Answers = {
  'Functions/List': () => ({
    functions: [
      pay,
      functionOf('login', version(2, 700, 'operator:li.wei')),
      functionOf('nightly-report', version(12, 50, 'key:ci')),
      functionOf('resize-images', version(3, 4000, 'operator:ann')),
      functionOf('a-function-with-quite-a-long-name-that-somebody-has-chosen', version(1, 1, 'operator:ann')),
    ],
  }),
  'Insight/FunctionFigures': () => ({
    functions: [
      figures('login', 12_034, 0, 2.1, 9.7, 4),
      { ...figures('pay-order', 812, 140, 14, 480), lastError: 'FUNCTION_TIME_LIMIT_EXCEEDED' },
      figures('nightly-report', 24, 1, 2_300, 8_100, 24),
    ],
  }),
  'Functions/Describe': () => ({ function: pay, versions }),
  'Functions/Source': ({ number }) => ({
    number: number ?? 7,
    files: files.map((one) =>
      one.path === 'index.js' && number !== 7 ? file(one.path, INDEX.replace('paid: total(order)', 'paid: order.price')) : one,
    ),
    installedFiles: 212,
    installedBytes: 1_840_000,
    moreFiles: 0,
  }),
  'Functions/Logs': () => calls,
  'Functions/Invoke': () => ({ result: { paid: 37.5, at: '2026-01-02', items: ['tea', 'rice'] }, entry: call(0) }),
  'Data/Execute': () => ({ id: 0, leader: '', described: { documents: [{ name: 'orders' }, { name: 'todos' }] } }),
};

/** Whether somebody else has deployed while this one edits: `function-conflict`. */
let isOvertaken = false;
const newer = version(8, 0.1, 'operator:li.wei');
export const overtaken: Answers = {
  ...answers,
  'Functions/Describe': () =>
    isOvertaken ? { function: functionOf('pay-order', newer), versions: [newer, ...versions] } : { function: pay, versions },
  'Functions/DeploySource': () => {
    isOvertaken = true;
    return new Failure(400, { code: 'failed_precondition', message: 'at version 8', reason: 'FUNCTION_CONFLICT' });
  },
};

/** Writes a line at the beginning of the file that is open. */
async function edit(page: Page): Promise<void> {
  await page.locator('.cm-content').first().click();
  await page.keyboard.press('Control+Home');
  await page.keyboard.insertText('// Reviewed.\n');
}

const button = (page: Page, name: RegExp) => page.getByRole('button', { name });

export const views: View[] = [
  { name: 'functions', path: '{env}/functions', answers },
  {
    name: 'functions-none',
    path: '{env}/functions',
    answers: { ...answers, 'Functions/List': () => ({ functions: [] }), 'Insight/FunctionFigures': () => ({ functions: [] }) },
  },
  {
    name: 'functions-new',
    path: '{env}/functions',
    answers,
    prepare: (page) =>
      button(page, /^(New function|新建云函数)$/)
        .first()
        .click(),
  },
  {
    name: 'functions-upload',
    path: '{env}/functions',
    answers,
    prepare: async (page) => {
      await button(page, /^(Upload|上传)$/).click();
      const buffer = Buffer.from(INDEX.replace('Pays', 'Now pays'));
      await page.locator('input[type=file]').last().setInputFiles({ name: 'index.js', mimeType: 'text/javascript', buffer });
      await page.getByRole('dialog').getByRole('textbox').first().fill('pay-order');
    },
  },
  { name: 'function-code', path: '{env}/functions/pay-order/code', answers, prepare: edit },
  { name: 'function-earlier', path: '{env}/functions/pay-order/code?version=5', answers },
  {
    name: 'function-conflict',
    path: '{env}/functions/pay-order/code',
    answers: overtaken,
    prepare: async (page) => {
      // The picture before has left it like that.
      isOvertaken = false;
      await page.reload();
      await edit(page);
      await page.keyboard.press('Control+s');
      await page.getByRole('dialog').waitFor();
    },
  },
  {
    name: 'function-test',
    path: '{env}/functions/pay-order/test',
    answers,
    prepare: (page) => button(page, /^(Run|运行)$/).click(),
  },
  {
    name: 'function-logs',
    path: '{env}/functions/pay-order/logs',
    answers,
    prepare: (page) => button(page, /somebody else's/).click(),
  },
  { name: 'function-triggers', path: '{env}/functions/pay-order/triggers', answers },
  {
    name: 'function-timer',
    path: '{env}/functions/pay-order/triggers',
    answers,
    prepare: (page) => button(page, /^(Edit|编辑) reminders$/).click(),
  },
  {
    name: 'function-change',
    path: '{env}/functions/pay-order/triggers',
    answers,
    prepare: (page) => button(page, /^(Edit|编辑) paid$/).click(),
  },
  { name: 'function-versions', path: '{env}/functions/pay-order/versions', answers },
  { name: 'function-diff', path: '{env}/functions/pay-order/versions?from=7&to=5', answers },
  { name: 'function-settings', path: '{env}/functions/pay-order/settings', answers },
  {
    name: 'function-limits',
    path: '{env}/functions/pay-order/settings',
    answers,
    prepare: (page) => button(page, /^(Edit|编辑)$/).click(),
  },
  {
    name: 'function-delete',
    path: '{env}/functions/pay-order/settings',
    answers,
    prepare: (page) => button(page, /^(Delete function|删除云函数)$/).click(),
  },
];
