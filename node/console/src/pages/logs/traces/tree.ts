// Arranges the spans of a trace under the function calls that made them.
import type { FunctionLogEntry, Span, Trace } from '@/api/types';

export interface SpanNode {
  key: number;
  span: Span;
  /** The output of a function call. It has several entries if the function also printed after it returned. */
  entries: FunctionLogEntry[];
  children: SpanNode[];
}

export interface SpanTree {
  roots: SpanNode[];
  /** Log entries whose spans have expired. */
  orphans: FunctionLogEntry[];
}

export function treeOf({ spans, calls }: Pick<Trace, 'spans' | 'calls'>): SpanTree {
  const roots: SpanNode[] = [];
  const parents = new Map<string, SpanNode>();
  let orphans = calls;
  for (const [key, span] of spans.entries()) {
    const entries = orphans.filter((entry) => entry.requestId === span.callId && entry.function === span.target);
    orphans = orphans.filter((entry) => !entries.includes(entry));
    const node: SpanNode = { key, span, entries, children: [] };
    // Only an earlier span can be a parent, so ids that a client chose cannot form a cycle.
    (parents.get(span.parentId)?.children ?? roots).push(node);
    if (span.callId) parents.set(span.callId, node);
  }
  return { roots, orphans };
}
