// Responses of the `Placement` service.
import type { Balance, EnvironmentMove, GroupLoad } from '../src/api/types.ts';

const load = (environments: number, at: number): GroupLoad => ({
  group: at + 1,
  nodes: [1, 2, 3],
  environments,
  bytes: environments * 4e6,
  operationsPerSecond: environments * 1.5,
});

export const balanced: Balance = { automatic: false, groupCount: 3, groups: [1, 1, 1].map(load), steps: [], waitingFor: '' };

export const unbalanced: Balance = {
  automatic: false,
  groupCount: 2,
  groups: [40, 1, 2000, 0].map(load),
  steps: [
    ...['replica', 'leader'].map((kind) => ({ kind, env: '', group: 1, from: 1, to: 4 })),
    ...Array.from({ length: 2000 }, (_, at) => ({ kind: 'environment', env: `shop-${at}`, group: 0, from: 3, to: 2 })),
  ],
  waitingFor: 'unreachable_node',
};

export const move = (env: string, state: string): EnvironmentMove => ({
  env,
  fromGroup: 1,
  toGroup: 2,
  state,
  error: state === 'failed' ? 'group 2 has no leader' : '',
  beganAtMs: Date.now() - 300_000,
  pausedMs: state === 'done' ? 42 : 0,
});
