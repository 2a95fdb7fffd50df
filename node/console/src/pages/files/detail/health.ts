// How well a file is kept, by the copies of its chunks.
import type { DescribeFileResponse, NodeStatus } from '@/api/types';

export type FileHealth = 'good' | 'single' | 'fewer' | 'lost';

/** `single`: the cluster keeps only one copy; `fewer`: a chunk has fewer copies than it should; `lost`: a chunk has none. */
export function healthOf({ replicasMin, replicasWanted }: DescribeFileResponse): FileHealth {
  if (!replicasMin && replicasWanted) return 'lost';
  if (replicasMin < replicasWanted) return 'fewer';
  return replicasMin === 1 ? 'single' : 'good';
}

export interface Holder {
  node: number;
  /** Different chunks of the file that it has. */
  chunks: number;
  state: 'up' | 'down' | 'leaving' | 'removed' | 'unknown';
}

/** The nodes that have chunks of a file, and how these nodes are; `nodes` is undefined while nobody knows. */
export function holdersOf({ holders }: DescribeFileResponse, nodes: readonly NodeStatus[] | undefined): Holder[] {
  return Object.entries(holders)
    .map(([id, chunks]): Holder => {
      const node = Number(id);
      const known = nodes?.find((one) => one.id === node);
      const state = !nodes ? 'unknown' : !known ? 'removed' : !known.reachable ? 'down' : known.leaving ? 'leaving' : 'up';
      return { node, chunks, state };
    })
    .sort((a, b) => a.node - b.node);
}
