import { expect, test } from 'vitest';
import type { FunctionLogEntry, Span } from '@/api/types';
import { type SpanNode, treeOf } from './tree';

const span = (target: string, callId: string, parentId: string) => ({ target, callId, parentId }) as Span;
const shape = ({ span: { target }, children }: SpanNode): unknown[] => [target, ...children.map(shape)];

test('requests stand under their own call when calls overlap', () => {
  const spans = [span('a', '1', ''), span('b', '2', '1'), span('x', '', '1'), span('y', '', '2')];
  const calls = [
    { requestId: '2', function: 'b' },
    { requestId: '9', function: 'gone' },
  ] as FunctionLogEntry[];
  const { roots, orphans } = treeOf({ spans, calls });
  expect(roots.map(shape)).toEqual([['a', ['b', ['y']], ['x']]]);
  expect(roots[0]?.children[0]?.entries).toEqual([calls[0]]);
  expect(orphans).toEqual([calls[1]]);
});

test('calls that name each other as parent are both shown', () => {
  const { roots } = treeOf({ spans: [span('a', '1', '2'), span('b', '2', '1')], calls: [] });
  expect(roots.map(shape)).toEqual([['a', ['b']]]);
});
