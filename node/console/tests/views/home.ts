import type { AuditEntry, NodeStatus, SlowQuery } from '../../src/api/types.ts';
import type { Answers } from '../fake.ts';
import { events } from '../figures.ts';
import type { View } from './index.ts';

const GIB = 1024 ** 3;
const ago = (minutes: number) => Date.now() - minutes * 60_000;

const collection = (name: string, count: number, size: number, indexed: string[] = []) => ({
  name,
  count: { $numberLong: String(count) },
  size: { $numberLong: String(size) },
  indexSizeEstimate: { $numberLong: String(Math.round(size / 9)) },
  createdAt: { $date: { $numberLong: '1766131200000' } },
  indexes: indexed.map((path) => ({ name: `${path}_1`, fields: [{ path, direction: 1 }], state: 'ready' })),
});

const node = (id: number): NodeStatus => ({
  id,
  httpAddress: `10.0.0.${id}:7600`,
  peerAddress: `10.0.0.${id}:7601`,
  zone: `z${id}`,
  reachable: true,
  version: '0.9.0',
  uptimeS: 86_400 * id,
  residentBytes: 180e6,
  groupsLed: 2,
  leaving: false,
  chunks: {
    chunks: 40_000,
    plainBytes: 9 * GIB,
    storedBytes: 6 * GIB,
    freeBytes: (400 - 90 * id) * GIB,
    totalBytes: 500 * GIB,
    damagedChunks: 0,
    missingCopies: 0,
    repairedCopies: 0,
    audits: 3,
    auditedFiles: 0,
    lostChunks: 0,
    problems: [],
  },
});

const query = (collection: string, form: string, more: Partial<SlowQuery> = {}): SlowQuery => ({
  env: 'demo',
  collection,
  operation: 'find',
  form,
  index: '',
  count: 312,
  totalUs: 41_800_000,
  maxUs: 480_000,
  examined: 182_400,
  returned: 20,
  lastAtMs: ago(3),
  lastRequestId: 'r-1',
  sort: '',
  ...more,
});

/** The indexes that each of the slow queries lacked when it ran. */
const SUGGESTED = [['{"paid":1,"at":-1}'], [], ['{"day":1}']];

const act = (id: string, minutes: number, more: Partial<AuditEntry>): AuditEntry => ({
  id,
  atMs: ago(minutes),
  by: 'operator:ann',
  from: '203.0.113.7',
  action: 'function.deploy',
  target: 'checkout,login',
  outcome: 'ok',
  requestId: 'r-2',
  detail: '',
  ...more,
});

const replicas = [1, 2, 3].map((id) => ({ node: id, voter: true, reachable: true, applied: 90, lag: 0 }));

const ofCluster: Answers = {
  'Cluster/Status': () => ({
    clusterId: 'c1',
    healthy: true,
    sentence: 'All is well.',
    nodes: [1, 2, 3].map(node),
    groups: [{ id: 1, leader: 1, term: 4, committed: 90, environments: ['demo', 'prod', 'staging'], replicas }],
  }),
  'Insight/Events': ({ limit }) => ({ events: events().slice(0, limit) }),
};

const answers: Answers = {
  ...ofCluster,
  'QueryAdvice/ListAdvisedQueries': () => ({
    queries: [
      query('orders', '{"paid":"?","at":{"$gte":"?"}}', { sort: '{"at":-1}' }),
      query('visits', '[{"$match":{"page":"?"}},{"$group":{"_id":"$day","n":{"$sum":"?"}}}]', {
        operation: 'aggregate',
        index: 'page_1',
        count: 24,
        totalUs: 6_100_000,
        returned: 30,
      }),
      query('visits', '{"day":"?"}', { operation: 'count', count: 3, totalUs: 290_000, maxUs: 110_000 }),
    ].map((query, at) => ({
      query,
      suggestedIndexes: (SUGGESTED[at] ?? []).map((keys) => ({ collection: query.collection, keys })),
    })),
  }),
  'Insight/FunctionFigures': () => ({
    functions: [
      {
        name: 'checkout',
        calls: 12_034,
        errors: 87,
        coldStarts: 12,
        p50Ms: 14,
        p99Ms: 210,
        lastError: 'FUNCTION_TIME_LIMIT_EXCEEDED',
        lastErrorAtMs: ago(4),
      },
      {
        name: 'nightly-report',
        calls: 2,
        errors: 1,
        coldStarts: 2,
        p50Ms: 900,
        p99Ms: 1400,
        lastError: 'FUNCTION_INVOCATION_FAILED',
        lastErrorAtMs: ago(55),
      },
      { name: 'login', calls: 90, errors: 0, coldStarts: 1, p50Ms: 4, p99Ms: 9, lastError: '', lastErrorAtMs: 0 },
    ],
  }),
  'Storage/Usage': () => ({
    files: 18_204,
    bytes: 14.2 * GIB,
    deletedFiles: 12,
    deletedBytes: GIB / 4,
    unfinishedParts: 0,
    unfinishedBytes: 0,
  }),
  'Data/Execute': () => ({
    id: 0,
    leader: '',
    described: {
      documents: [collection('orders', 182_400, 0.4 * GIB), collection('visits', 2_410_233, 1.1 * GIB, ['page', 'day'])],
    },
  }),
  'Audit/ReadAudit': ({ env }) => ({
    entries: env
      ? [
          act('1', 300, { by: 'key:AKIDz8krbsJ5yKBZQpn74', action: 'index.create', target: 'orders/paid_1_at_-1' }),
          act('2', 8, {}),
        ]
      : [
          act('3', 120, { action: 'operator.add', target: 'bob', outcome: 'OPERATOR_ALREADY_EXIST' }),
          act('4', 2, { by: 'operator:bob', action: 'operator.sign_in', target: '' }),
        ],
  }),
};

export const views: View[] = [
  { name: 'home', path: '{env}/home', answers },
  {
    name: 'home-queries',
    path: '{env}/home',
    answers,
    prepare: (page) =>
      page
        .getByRole('heading', { name: /Slow queries|慢查询/ })
        .evaluate((heading) => heading.scrollIntoView({ block: 'start' })),
  },
  {
    name: 'home-lower',
    path: '{env}/home?range=day',
    answers,
    prepare: (page) => page.getByRole('link', { name: /Audit log|审计日志/ }).scrollIntoViewIfNeeded(),
  },
  { name: 'home-empty', path: '{env}/home', answers: ofCluster },
];
