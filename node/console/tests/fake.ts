// Answers of a cluster that is not there, for tests of single parts and for looking at pages while one writes them.
import type { Page, Route } from '@playwright/test';
import type { Methods, SignInResponse, StatusResponse, StreamMethods } from '../src/api/types.ts';
import { balanced } from './balance.ts';
import { series } from './figures.ts';
import { upgrade } from './lifecycle.ts';
import { backgroundJob, certificate, payStatus } from './operations.ts';
import { policy } from './policy.ts';
import { nodeSpace } from './space.ts';

type Unary = { [M in keyof Methods]?: (request: Methods[M]['request']) => Methods[M]['answer'] | Failure };
type Streams = { [M in keyof StreamMethods]?: (request: StreamMethods[M]['request']) => StreamMethods[M]['answer'][] };

/** What a method answers, by its name. */
export type Answers = Unary & Streams;

interface FailureBody {
  code: string;
  message: string;
  reason?: string;
  requestId?: string;
  retry?: string;
}

/** An answer that is an error: `new Failure(404, { code: 'not_found', message: 'there is no todos' })`. */
export class Failure {
  readonly status: number;
  readonly body: FailureBody;

  constructor(status: number, body: FailureBody) {
    this.status = status;
    this.body = body;
  }
}

export const signedIn = (role = 'owner', env = ''): SignInResponse => ({
  name: 'ann',
  roles: [{ role, env }],
  accessToken: 'yop_access',
  accessUntilMs: Date.now() + 1_800_000,
  refreshToken: 'yop_refresh',
});

const node = (id: number): StatusResponse['nodes'][number] => ({
  id,
  httpAddress: `10.0.0.${id}:7600`,
  peerAddress: `10.0.0.${id}:7601`,
  zone: `z${id}`,
  reachable: true,
  version: '0.9.0',
  uptimeS: 86_400 * id,
  residentBytes: 180e6 + id * 1e6,
  groupsLed: id === 1 ? 3 : 2,
  leaving: false,
});

const defaults: Answers = {
  'Aliases/ListAliases': () => ({ aliases: [] }),
  'Backups/GetBackupSchedule': () => ({ states: [] }),
  'Backups/ListRestores': () => ({ restores: [] }),
  'Restores/ListOpenRestores': () => ({ restores: [] }),
  'Restores/ListDrills': () => ({ everyS: 0, drills: [], requested: [], next: [] }),
  'Restores/GetTransferSettings': () => ({ settings: { rateLimit: 'auto', fullAt: '' }, pending: [], folderNodes: [] }),
  'Alerts/ListAlerts': () => ({ alerts: [], sender: 1 }),
  'Alerts/ListAlertReceivers': () => ({ receivers: [] }),
  'Jobs/ListJobs': () => ({ nodes: [1, 2, 3].map((id) => ({ node: id, jobs: [backgroundJob('timers')] })) }),
  'Space/GetSpace': () => ({ nodes: [1, 2, 3].map((id) => nodeSpace(id)) }),
  'Space/CheckRoom': () => ({}),
  'Bulk/CheckTriggers': () => ({ triggers: [] }),
  'Certificates/GetCertificateStatus': () => certificate(),
  'Payments/GetPayStatus': () => payStatus(),
  'Deletions/ListDeletedEnvironments': () => ({ environments: [] }),
  'Deletions/ListDroppedCollections': () => ({ collections: [] }),
  'Upgrades/GetUpgradeStatus': () => upgrade(1, [1, 1, 1]),
  'Placement/GetBalance': () => balanced,
  'Placement/ListMoves': () => ({ moves: [] }),
  'Doctor/Diagnose': () => ({ findings: [] }),
  'JoinTokens/ListJoinTokens': () => ({ tokens: [{ id: 'permanent', createdAtMs: 0, expiresAtMs: 0 }] }),
  'Policies/GetPolicy': () => policy('open'),
  'Policies/UpdatePolicy': ({ preset }) => policy(preset || 'open'),
  'Workers/ListSharing': ({ name = '' }) => ({
    functions: [{ name, shared: true, reason: '', detail: '', closedAs: '', callers: '', getsNotices: false }],
  }),
  'DeadLetters/ListDeadLetters': () => ({ letters: [], next: '', total: 0 }),
  'DelayedCalls/ListDelayedCalls': () => ({ calls: [], more: false }),
  'FunctionRollbacks/PlanFunctionRollback': ({ number = 0 }) => ({
    live: 0,
    number,
    changes: [],
    omittedFiles: 0,
    keptVariables: [],
    variablesUnknown: false,
  }),
  'History/ListDocumentChanges': () => ({ changes: [], next: '', reachMs: 0 }),
  'Forms/ListForms': () => ({ forms: [] }),
  'UserAddresses/ListUserAddresses': ({ user = '' }) => ({ uid: user, addresses: [] }),
  'UserAddresses/ListUserContacts': () => ({ contacts: [] }),
  'Visits/GetLastVisits': () => ({ visits: [] }),
  'Visits/ListActiveUsers': () => ({ days: [] }),
  'WechatSignIn/GetWechatSignIn': () => ({ problem: '', links: [] }),
  'WechatSignIn/GetWechatSignInOffer': () => ({ enabled: false }),
  'Operators/FirstRun': () => ({ waiting: false }),
  'Operators/SignIn': () => signedIn(),
  'Operators/Refresh': () => signedIn(),
  'Operators/SignOut': () => ({}),
  // It names no operator, so the page keeps the roles that the test has signed in with.
  'Operators/WhoAmI': () => ({ operator: '', secretId: '', roles: [], env: '', session: '', readOnly: false }),
  'Upstreams/ListServices': () => ({ services: [] }),
  'Cluster/ListEnvironments': () => ({ environments: ['demo', 'prod', 'staging'].map((name, at) => ({ name, group: at + 1 })) }),
  'Cluster/Status': () => ({ clusterId: 'c1', healthy: true, sentence: 'All is well.', nodes: [1, 2, 3].map(node), groups: [] }),
  // What the first page asks for, in an environment where nothing has happened yet.
  'Auth/ListWechat': () => ({ apps: [] }),
  'Wechat/VerifyAppSecret': () => ({ verdict: 'valid', message: 'WeChat accepted the AppSecret', errcode: 0 }),
  'Auth/ListUsers': () => ({ users: [], more: false }),
  'Audit/ReadAudit': () => ({ entries: [] }),
  'Data/Execute': ({ find }) => ({
    id: 0,
    leader: '',
    ...(find ? { found: { documents: [], next: '' } } : { described: { documents: [] } }),
  }),
  'Functions/List': () => ({ functions: [] }),
  'Insight/Events': () => ({ events: [] }),
  'Insight/FunctionFigures': () => ({ functions: [] }),
  'Insight/Series': series,
  'QueryAdvice/ListAdvisedQueries': () => ({ queries: [] }),
  'Traces/ListRefusals': () => ({ refusals: [], omitted: 0, silentNodes: [] }),
  'Storage/Usage': () => ({ files: 0, bytes: 0, deletedFiles: 0, deletedBytes: 0, unfinishedParts: 0, unfinishedBytes: 0 }),
};

function envelope(flags: number, message: unknown): Buffer {
  const body = Buffer.from(JSON.stringify(message));
  const head = Buffer.alloc(5);
  head.writeUInt8(flags, 0);
  head.writeUInt32BE(body.length, 1);
  return Buffer.concat([head, body]);
}

async function answer(route: Route, answers: Answers): Promise<void> {
  const request = route.request();
  const method = request.url().replace(/.*\/yunbase\.v1\./, '') as keyof Answers;
  const make = answers[method] as ((request: unknown) => unknown) | undefined;
  if (!make) {
    const body = { code: 'unimplemented', message: `no answer for ${method} in this test`, requestId: 'fake' };
    return route.fulfill({ status: 404, json: body });
  }
  if (request.headers()['content-type'] === 'application/connect+json') {
    const asked = JSON.parse((request.postDataBuffer() ?? Buffer.from('     {}')).subarray(5).toString()) as unknown;
    const messages = (make(asked) as unknown[]).map((message) => envelope(0, message));
    return route.fulfill({ contentType: 'application/connect+json', body: Buffer.concat([...messages, envelope(2, {})]) });
  }
  const made = make(request.postDataJSON());
  return made instanceof Failure ? route.fulfill({ status: made.status, json: made.body }) : route.fulfill({ json: made });
}

/** Answers all calls of `page`: with `answers`, else with those of a healthy cluster of three nodes. */
export async function fake(page: Page, answers: Answers = {}): Promise<void> {
  const all = { ...defaults, ...answers };
  await page.route('**/healthz', (route) => route.fulfill({ body: 'ok' }));
  await page.route('**/yunbase.v1.*/*', (route) => answer(route, all));
}

/** Has the answers of a method wait until what is returned is called. Call it after `fake`. */
export async function holdBack(page: Page, method: keyof Answers): Promise<() => void> {
  let letGo: () => void;
  const held = new Promise<void>((resolve) => {
    letGo = resolve;
  });
  await page.route(`**/yunbase.v1.${method}`, (route) => held.then(() => route.fallback()));
  return () => letGo();
}

/** Is signed in from the start, as an operator with this role. */
export async function asOperator(page: Page, role = 'owner', env = ''): Promise<void> {
  const { name, roles, accessToken, refreshToken } = signedIn(role, env);
  await keepSession(page, { name, roles, accessToken, refreshToken });
}

/** Puts a sign-in where the page looks for one. */
export async function keepSession(page: Page, session: Omit<SignInResponse, 'accessUntilMs'>): Promise<void> {
  const text = JSON.stringify({ ...session, receivedAtMs: Date.now() });
  await page.addInitScript((value) => {
    if (!localStorage.getItem('yunbase.session')) localStorage.setItem('yunbase.session', value);
  }, text);
}
