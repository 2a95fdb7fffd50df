import type { FunctionLogEntry, Span } from '../../src/api/types.ts';
import type { Answers } from '../fake.ts';
import type { View } from './index.ts';

const AT_MS = Date.now() - 90_000;
const REQUEST = '19b6c1f2a4e-7c01';

export const span = (own: Partial<Span>): Span => ({
  requestId: REQUEST,
  callId: '',
  parentId: '',
  node: 2,
  startedAtMs: AT_MS,
  tookUs: 1800,
  action: 'database.getDocument',
  target: 'goods',
  callerKind: 'user',
  caller: '5f0c2a9d41b7e83366a0d1c4be927f18',
  openid: 'oUpF8uMuAJO_M2pxb1Q9zNjWeS6o',
  loginType: 'WECHAT',
  source: '',
  code: '',
  message: '',
  event: '',
  result: '',
  rules: '',
  fix: '',
  subject: '',
  kind: '',
  ...own,
});

const thrown = span({
  callId: REQUEST,
  action: 'function',
  target: 'checkout',
  tookUs: 48_000,
  code: 'FUNCTION_INVOCATION_FAILED',
  message: 'out of stock: tea',
  event: '{"item":"tea","count":2}',
});
const refused = span({
  requestId: 'refused',
  target: 'orders',
  code: 'DATABASE_PERMISSION_DENIED',
  message: 'the rules of `orders` do not allow this read',
  rules: '{"mode":"CUSTOM","rule":{"read":"doc._openid == auth.openid","write":false}}',
  fix: 'change_rules',
  subject: 'orders',
});
const output: FunctionLogEntry = {
  requestId: REQUEST,
  function: 'checkout',
  number: 7,
  startedAtMs: AT_MS,
  tookUs: 46_000,
  outcome: thrown.code,
  message: thrown.message,
  source: 'call',
  cold: false,
  memoryKib: 52_000,
  cutBytes: 0,
  node: 2,
  lines: [
    { atMs: AT_MS + 2, level: 'info', text: 'ordering tea' },
    { atMs: AT_MS + 45, level: 'error', text: 'Error: out of stock: tea\n    at exports.main (/var/user/index.js:14:11)' },
  ],
};
const made = [
  span({ parentId: REQUEST, startedAtMs: AT_MS + 3, tookUs: 6000 }),
  span({ parentId: REQUEST, startedAtMs: AT_MS + 11, tookUs: 31_000, action: 'wx.openApi', target: 'security.msgSecCheck' }),
];

const answers: Answers = {
  'Traces/ListFailedRequests': () => ({ spans: [thrown, refused], silentNodes: [] }),
  'Traces/GetTrace': ({ requestId }) => ({
    ...(requestId === REQUEST ? { spans: [thrown, ...made], calls: [output] } : { spans: [refused], calls: [] }),
    omitted: 0,
    keepsPayloads: true,
    silentNodes: [],
  }),
  'Trials/RunScript': () => ({
    requestId: REQUEST,
    code: '',
    message: '',
    action: 'get',
    collection: 'todos',
    isChange: false,
    documents: ['{"_id":"a","title":"Buy tea","done":false}', '{"_id":"b","title":"Learn yunbase","done":true}'],
    matched: 2,
    changed: 0,
    ids: [],
    triggers: [],
  }),
};

export const views: View[] = [
  { name: 'traces-failed', path: '{env}/logs/failed', answers },
  { name: 'traces-thrown', path: `{env}/logs/trace/${REQUEST}`, answers },
  { name: 'traces-refused', path: '{env}/logs/trace/refused', answers },
  {
    name: 'script',
    path: '{env}/data/$script',
    answers,
    prepare: (page) => page.getByRole('button', { name: /^(Run|运行)$/ }).click(),
  },
];
