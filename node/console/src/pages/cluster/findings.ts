// What there is to know about a cluster as it is now, worked out from `Cluster/Status`, the worst first.
import type { NodeStatus, StatusResponse } from '@/api/types';
import { faultsOf } from '@/app/health';
import { CAUGHT_UP_LAG_MAX, hasQuorum, numbers } from './quorum';

/** A disk with less free space than this share is told of. */
const FREE_SHARE_MIN = 0.1;

export interface Finding<K extends string> {
  tone: 'danger' | 'warn' | 'info';
  /** A sentence of `cluster:findings`. */
  key: K;
  /** What the sentence names. */
  values: Record<string, number | string>;
}

const finding = <const K extends string>(tone: Finding<K>['tone'], key: K, values: Finding<K>['values'] = {}): Finding<K> => ({
  tone,
  key,
  values,
});

/** Everything that somebody who runs the cluster should know. Empty = all is well. */
export function findings({ nodes, groups, condition }: StatusResponse) {
  const broken = groups.filter((group) => !hasQuorum(group));
  const leaderless = groups.filter((group) => !group.leader && hasQuorum(group));
  const down = nodes.filter(({ reachable }) => !reachable);
  const behind = nodes.filter(({ id, reachable }) => reachable && lagOf({ groups }, id) > CAUGHT_UP_LAG_MAX);
  const staying = nodes.filter(({ leaving }) => !leaving);
  const [voter, ...otherVoters] = new Set(
    groups.flatMap(({ replicas }) => replicas.filter((one) => one.voter).map(({ node }) => node)),
  );
  const worksAlone = voter !== undefined && !otherVoters.length;
  const versions = new Set(nodes.flatMap(({ version }) => (version ? [version] : [])));
  // Each node tells of the copies of others too, so these are the same ones.
  const most = (of: 'lostChunks' | 'missingCopies') => Math.max(0, ...nodes.map(({ chunks }) => chunks?.[of] ?? 0));
  const damaged = nodes.reduce((sum, { chunks }) => sum + (chunks?.damagedChunks ?? 0), 0);
  const fullNodes = condition?.fullNodes ?? [];
  const named = (of: readonly { id: number }[]) => ({ count: of.length, numbers: numbers(of) });

  const found = [
    broken.length > 0 && finding('danger', 'noQuorum', { ...named(broken), nodes: numbers(down) }),
    most('lostChunks') > 0 && finding('danger', 'lostChunks', { count: most('lostChunks') }),
    ...faultsOf(condition).map(({ node, fault }) => finding('warn', `unfit.${fault}`, { node })),
    leaderless.length > 0 && finding('warn', 'noLeader', named(leaderless)),
    down.length > 0 && !broken.length && finding('warn', 'down', named(down)),
    ...fullNodes.map((node) => finding('danger', 'diskFull', { node })),
    ...nodes.flatMap(({ id, chunks }) => {
      const problems = chunks?.problems ?? [];
      // A full disk is among the problems too.
      const isReported = fullNodes.includes(id) && problems.length === 1;
      return isReported ? [] : problems.map((problem) => finding('warn', 'disk', { node: id, problem }));
    }),
    ...nodes.filter(isNearlyFull).map(({ id }) => finding('warn', 'full', { node: id })),
    most('missingCopies') + damaged > 0 && finding('warn', 'repairing', { count: most('missingCopies') + damaged }),
    ...nodes.flatMap(({ id, functions }) =>
      functions?.problem ? [finding('warn', 'noFunctions', { node: id, problem: functions.problem })] : [],
    ),
    behind.length > 0 && finding('warn', 'behind', named(behind)),
    staying.length > 1 && worksAlone && finding('warn', 'soleVoter', { node: voter }),
    staying.length === 2 && !worksAlone && finding('warn', 'two'),
    staying.length === 1 && finding('info', 'one'),
    versions.size > 1 && finding('info', 'versions', { versions: [...versions].sort().join(', ') }),
    ...nodes.filter(({ leaving }) => leaving).map(({ id }) => finding('info', 'leaving', { node: id })),
  ];
  return found.filter((one) => one !== false);
}

/** Log entries that a node has yet to apply, of the group in which it is furthest behind. */
export function lagOf({ groups }: Pick<StatusResponse, 'groups'>, node: number): number {
  const own = groups.flatMap(({ replicas }) => replicas.filter((replica) => replica.node === node && replica.reachable));
  return Math.max(0, ...own.map(({ lag }) => lag));
}

function isNearlyFull({ chunks }: NodeStatus): boolean {
  return Boolean(chunks?.totalBytes && chunks.freeBytes / chunks.totalBytes < FREE_SHARE_MIN);
}
