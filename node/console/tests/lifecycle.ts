// Dropped collections, deleted environments and upgrades, as a node describes them.
import type { DeletedEnvironment, DroppedCollection, UpgradeStatus } from '../src/api/types.ts';

const WEEK_MS = 7 * 86_400_000;
const atMs = Date.now() - 7_200_000;

export const dropped = (id: string, name: string): DroppedCollection => ({
  id,
  name,
  documents: 1_204,
  bytes: 380_000,
  droppedAtMs: atMs,
  expiresAtMs: atMs + WEEK_MS,
});

export const deleted = (name: string): DeletedEnvironment => ({ name, deletedAtMs: atMs, expiresAtMs: atMs + WEEK_MS });

/** A cluster at `level` whose nodes support `levels`. With `down`, that node is unreachable and no other can be stopped. */
export function upgrade(level: number, levels: readonly number[], down = 0): UpgradeStatus {
  const blocked = 'group 0 needs 2 voters for a quorum, but would have 1 that are reachable and up to date';
  const nodes = levels.map((supported, at) => ({
    id: at + 1,
    version: at + 1 === down ? '' : `0.${8 + supported}.0`,
    level: supported,
    stopBlockedBy: down && at + 1 !== down ? blocked : '',
  }));
  return { level, availableLevel: Math.min(...levels), nodes };
}
