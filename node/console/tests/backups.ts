// A backup schedule with a gap, a failing environment and one that is no longer scheduled.
import type {
  RestoreJob,
  RestorePlan,
  RunRestoreRequest,
  RunRestoreResponse,
  StartRestoreRequestInput,
  StoredBackup,
} from '../src/api/types.ts';
import { HOSTILE } from './documents.ts';
import type { Answers } from './fake.ts';

export const HOUR_MS = 3_600_000;
/** On a whole minute, so that tests can name exact seconds. */
export const NOW = Math.floor(Date.now() / 60_000) * 60_000;

const backup = (env: string, fromHoursAgo: number, untilHoursAgo: number, timeline = `${env}-t1`): StoredBackup => ({
  info: {
    env,
    id: `${env}-${fromHoursAgo}`,
    fromMs: NOW - fromHoursAgo * HOUR_MS,
    untilMs: NOW - untilHoursAgo * HOUR_MS,
    documents: 1_200,
    changes: 340,
    damagedFiles: 0,
  },
  cluster: 'c1',
  timeline,
  takenBy: 'schedule',
});

function plan({ env = '', target, atMs, collection }: StartRestoreRequestInput): RestorePlan {
  const name = target || env;
  const createsEnvironment = !['demo', 'prod', 'staging'].includes(name);
  const kept = createsEnvironment ? 'create' : 'replace';
  const all = [
    { name: '_sys.users', action: kept, documentsNow: 9, documentsInBackup: 8, changes: 1 },
    { name: 'orders', action: 'create', documentsNow: 0, documentsInBackup: 48_210, changes: 312 },
    { name: 'todos', action: kept, documentsNow: 1_200, documentsInBackup: 1_100, changes: 28 },
    ...(createsEnvironment ? [] : [{ name: HOSTILE, action: 'drop', documentsNow: 34, documentsInBackup: 0, changes: 0 }]),
  ];
  const collections = all.filter((one) => !collection || one.name === collection);
  return { target: name, createsEnvironment, atMs: atMs || NOW, collections };
}

export function dryRun({ restore = {}, timeline }: RunRestoreRequest): RunRestoreResponse {
  const notes = [
    { kind: 'lost_operators', text: 'operators are removed', subjects: ['ann', HOSTILE], count: 5 },
    { kind: 'indexes_removed', text: 'these indexes are removed', subjects: ['goods/sku (sku UNIQUE)'], count: 1 },
    { kind: 'newer', text: 'a warning of a newer node', subjects: [], count: 1 },
  ];
  return { plan: plan(restore), source: backup(restore.env ?? '', 24, 0, timeline || undefined), notes };
}

const drill = {
  endedAtMs: NOW - HOUR_MS,
  atMs: NOW - HOUR_MS,
  documents: 1_200,
  contentBytes: 2 ** 20,
  comparedWithLive: true,
  listedBytes: 0,
  pendingBlocks: 0,
  lackedRoom: false,
};

export const job = (target: string, state: string, rest: Partial<RestoreJob> = {}): RestoreJob => ({
  request: { env: 'demo', target, atMs: NOW - HOUR_MS + 123, collection: '', dryRun: false },
  state,
  stepsDone: 12,
  steps: 48,
  problems: [],
  updatedAtMs: NOW,
  ...rest,
});

export const backupAnswers = {
  'Backups/GetBackupSchedule': () => ({
    schedule: {
      repository: 's3://backups/yunbase?endpoint=https://s3.example.com',
      environments: [],
      everyS: 86_400,
      keepS: 604_800,
      continuous: true,
    },
    states: [
      { env: 'demo', untilMs: NOW, error: '' },
      { env: 'prod', untilMs: NOW - 9 * HOUR_MS, error: 'the repository is out of space' },
      { env: 'staging', untilMs: 0, error: '' },
      { env: '_cluster', untilMs: NOW, error: '' },
    ],
  }),
  'Restores/ListStoredBackups': () => ({
    backups: [
      backup('_cluster', 72, 0),
      backup('demo', 72, 47),
      backup('demo', 48, 30),
      backup('demo', 24, 0),
      backup('old-shop', 70, 70),
      backup('old-shop', 46, 46),
      backup('prod', 60, 9),
      { ...backup('prod', 50, 40, 'prod-t2'), cluster: 'c2' },
    ],
    damaged: [{ env: 'prod', id: 'prod-80', problem: 'its head is missing' }],
  }),
  'Restores/RunRestore': dryRun,
  'Restores/ListDrills': () => ({
    everyS: 604_800,
    requested: [],
    next: [{ env: 'demo', atMs: Date.UTC(2031, 5, 15) }],
    drills: [
      { ...drill, env: 'demo', problems: [] },
      { ...drill, env: 'prod', problems: ['`orders` differs'] },
    ],
  }),
} satisfies Answers;
