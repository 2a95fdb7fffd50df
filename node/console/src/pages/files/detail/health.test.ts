import { expect, test } from 'vitest';
import type { DescribeFileResponse, NodeStatus } from '@/api/types';
import { healthOf, holdersOf } from './health';

const detail = (replicasMin: number, replicasWanted: number, holders = {}) =>
  ({ replicasMin, replicasWanted, holders }) as DescribeFileResponse;
const node = (id: number, changes: Partial<NodeStatus> = {}) =>
  ({ id, reachable: true, leaving: false, ...changes }) as NodeStatus;

test('the chunk with the fewest copies says how a file is', () => {
  expect([detail(3, 3), detail(4, 3), detail(1, 3), detail(0, 3)].map(healthOf)).toEqual(['good', 'good', 'fewer', 'lost']);
  expect(healthOf(detail(1, 1))).toBe('single');
});

test('holders have the state of their nodes', () => {
  const holders = { 10: 1, 2: 5, 3: 4, 1: 5, 4: 2 };
  const nodes = [node(1), node(2, { reachable: false }), node(3, { leaving: true }), node(10)];
  expect(holdersOf(detail(1, 3, holders), nodes).map(({ node: id, chunks, state }) => `${id} ${chunks} ${state}`)).toEqual([
    '1 5 up',
    '2 5 down',
    '3 4 leaving',
    '4 2 removed',
    '10 1 up',
  ]);
  expect(holdersOf(detail(1, 1, { 1: 1 }), undefined)[0]?.state).toBe('unknown');
});
