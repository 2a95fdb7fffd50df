// A made-up collection `todos` with indexes, rules, plans and a watch, for the tabs beside its documents.
import type { Denial, EndUser, Request, Response, WatchEvent } from '../src/api/types.ts';
import type { Answers } from './fake.ts';

export const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb';

const long = (value: number) => ({ $numberLong: String(value) });
const int = (value: number) => ({ $numberInt: String(value) });

const TITLES = ['Water the plants', HOSTILE, '整理旅行照片', 'Call the bank', 'Return the books', '预约牙医'];

export const todos = TITLES.map((title, at) => ({
  _id: `6f1d2c${at}a9`,
  _openid: at % 2 ? 'ann' : 'bob',
  title,
  done: at % 3 === 0,
  priority: int(at % 4),
  tags: ['home', 'weekend'].slice(at % 2),
  due: { $date: long(1_766_131_200_000 + at * 86_400_000) },
}));

const index = (name: string, fields: [string, number | string][], more: object = {}) => ({
  name,
  fields: fields.map(([path, direction]) => ({ path, direction: typeof direction === 'number' ? int(direction) : direction })),
  unique: false,
  multikey: false,
  state: 'ready',
  sizeEstimate: long(1_400_000),
  usedCount: long(18_204),
  ...more,
});

const indexes = [
  index('done_1_due_-1', [
    ['done', 1],
    ['due', -1],
  ]),
  index('done_1', [['done', 1]], { usedCount: long(12) }),
  index('code_1', [['code', 1]], { unique: true, sparse: true, usedCount: long(902) }),
  index('due_1', [['due', 1]], { expireAfterSeconds: long(2_592_000), usedCount: long(0) }),
  index('place_2dsphere', [['place', '2dsphere']], { usedCount: long(0) }),
  index('title_1', [['title', 1]], { state: 'building', progress: { $numberDouble: '0.42' }, usedCount: long(0) }),
  index('owner_1', [['_openid', 1]], { partialFilterExpression: { done: false }, usedCount: long(77) }),
  index('email_1', [['email', 1]], {
    state: 'failed',
    error: `two documents have ${HOSTILE} at 'email'`,
    unique: true,
    usedCount: long(0),
  }),
];

const automaticIndexes = [
  index(
    'auto_tags_1_due_-1',
    [
      ['tags', 1],
      ['due', -1],
    ],
    { cause: `find {"tags":"?","${HOSTILE}":{"$ne":"?"}} sort {"due":-1}` },
  ),
];
const declinedIndexes = [{ fields: [{ path: 'color', direction: int(1) }] }];

const plan = {
  suggestedIndexes: [
    {
      collection: 'todos',
      fields: [
        { path: 'priority', direction: int(1) },
        { path: 'due', direction: int(-1) },
      ],
    },
  ],
  stage: 'collection scan',
  direction: 'forward',
  expectedExamined: long(120_340),
  cost: { $numberDouble: '120340.0' },
  sort: 'in memory',
  keysExamined: long(0),
  documentsExamined: long(120_340),
  documentsMatched: long(312),
  documentsReturned: long(100),
  otherPlans: [
    { stage: 'index scan', index: 'done_1_due_-1', ranges: long(1), bounds: ['done: false'], expectedExamined: long(118_000) },
  ],
};

const stages = [
  { stage: '$group', documentsIn: long(312) },
  { stage: '$sort', documentsIn: long(4) },
  { stage: '$count', documentsIn: long(4) },
];

const groups = [
  { _id: int(0), count: int(140) },
  { _id: int(1), count: int(98) },
  { _id: int(2), count: int(51) },
  { _id: int(3), count: int(23) },
];

export const customRules = {
  mode: 'CUSTOM',
  rule: { read: true, write: 'doc._openid == auth.openid && !(doc.done == true)', create: true, delete: false },
};

function aggregated({ aggregate }: Request): object[] {
  const operators = (aggregate?.pipeline ?? []).map((stage) => Object.keys(stage)[0]);
  const documents = operators.includes('$group') ? groups : todos;
  if (operators.at(-1) !== '$facet') return documents;
  return [{ count: [{ n: int(operators.includes('$group') ? 4 : 312) }], first: documents.slice(0, 5) }];
}

/** Answers of the database. */
export function database(request: Request): Response {
  const described = (...documents: object[]) => ({ described: { documents: documents as Record<string, unknown>[] } });
  const result = (): Partial<Response> => {
    if (request.listCollections) {
      const sizes = { count: long(120_340), size: long(48_000_000), indexSizeEstimate: long(5_600_000) };
      return described({
        name: 'todos',
        ...sizes,
        createdAt: { $date: long(1_766_000_000_000) },
        indexes,
        automaticIndexes,
        declinedIndexes,
        access: customRules,
      });
    }
    if (request.listIndexes) return described(...indexes);
    if (request.getAccess) return described({ version: long(7), access: customRules });
    if (request.explain) return described(request.explain.aggregate ? { ...plan, stages, sort: 'by _id' } : plan);
    if (request.count) return { counted: { count: 120_340 } };
    if (request.aggregate) return { found: { documents: aggregated(request) as Record<string, unknown>[], next: '' } };
    if (request.find) return { found: { documents: todos, next: '' } };
    if (request.openSession) return { sessionOpened: { session: 5, window: 1024 } };
    return { done: {} };
  };
  return { id: 0, leader: '', ...result() };
}

const user = (uid: string, username: string): EndUser => ({
  uid,
  username,
  name: '',
  createdFrom: 'USERNAME',
  customId: '',
  openid: uid,
  unionid: '',
  disabled: false,
  hasPassword: true,
  createdAtMs: 1_766_000_000_000,
  updatedAtMs: 1_766_000_000_000,
});

const denial = (minutes: number, operation: string, uid: string, reason: string): Denial => ({
  atMs: Date.now() - minutes * 60_000,
  requestId: `r-${minutes}`,
  env: 'demo',
  collection: 'todos',
  operation,
  uid,
  reason,
});

const change = (kind: 'ENTERED' | 'CHANGED' | 'LEFT', at: number, more: object = {}) => ({
  kind,
  id: { '': todos[at]?._id },
  document: kind === 'LEFT' ? undefined : { ...todos[at], ...more },
});

const watched: WatchEvent[] = [
  { first: true, more: false, changes: [0, 1, 2, 3, 4].map((at) => change('ENTERED', at)) },
  { first: false, more: false, changes: [change('CHANGED', 3, { done: false, priority: int(1) })] },
  { first: false, more: false, changes: [change('LEFT', 0), change('ENTERED', 5)] },
  { first: false, more: false, changes: [change('CHANGED', 2, { title: HOSTILE })] },
];

/** Answers to everything that the tabs ask. */
export const dataTools: Answers = {
  'Data/Execute': database,
  'Data/Watch': () => watched,
  'Auth/ListUsers': () => ({ users: [user('ann', 'ann'), user('bob', 'bob')], more: false }),
  'Cluster/RecentDenials': () => ({
    denials: [
      denial(
        2,
        'update',
        'bob',
        "rule `update` of collection 'todos' does not hold for this request: doc._openid == auth.openid",
      ),
      denial(9, 'delete', 'ann', "collection 'todos' allows no `delete` by end users (CUSTOM)"),
      denial(31, 'administration', HOSTILE, 'end users create no indexes'),
    ],
  }),
  'Rules/Try': ({ user: asker }) => {
    const isOwner = asker?.uid === 'bob';
    const part = (depth: number, text: string, value: unknown) => ({
      subject: 'document',
      depth,
      text,
      value: { '': value },
      problem: '',
    });
    return {
      allowed: isOwner,
      reason: isOwner ? 'rule `update` is true' : 'rule `update` is false for the document',
      parts: [
        part(0, 'doc._openid == auth.openid && !(doc.done == true)', isOwner),
        part(1, 'doc._openid == auth.openid', isOwner),
        part(2, 'doc._openid', 'bob'),
        part(2, 'auth.openid', asker?.uid ?? ''),
        part(1, '!(doc.done == true)', true),
        { ...part(2, 'doc.done', null), value: undefined, problem: 'nothing exists at this path' },
      ],
    };
  },
};

/** The address of a pipeline that counts by priority. */
export const pipeline = new URLSearchParams({
  pipeline: JSON.stringify([
    ['$match', '{ "done": false }'],
    ['$group', '{\n  "_id": "$priority",\n  "count": { "$sum": 1 }\n}'],
    ['$sort', '{ "count": -1 }'],
    ['$limit', '2', 1],
  ]),
}).toString();
