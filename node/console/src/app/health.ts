import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { StatusResponse } from '@/api/types';

const EVERY_MS = 5_000;
/** A node that takes longer is as good as gone. */
const PATIENCE_MS = 6_000;

/** The disk problem of a node that is below its reserve. */
export const DISK_FULL = 'data_dir: the disk is full';

export type Fault = 'disk' | 'peers' | 'clock' | 'runtime' | 'network';

/** The faults that the status names. */
export const faultsOf = (sentence: string): { node: number; fault: Fault }[] =>
  [...sentence.matchAll(/node (\d+) is unfit \((disk|peers|clock|runtime|network)\)/g)].map(([, node, fault]) => ({
    node: Number(node),
    fault: fault as Fault,
  }));

export interface Health {
  tone: 'ok' | 'warn' | 'danger' | 'plain';
  /** How the cluster is, in one sentence. */
  sentence: string;
  status: StatusResponse | undefined;
}

/** How the cluster is, asked every few seconds while the page is visible. All who use it share one request. */
export function useHealth(): Health {
  const { t } = useTranslation('shell');
  const { data: status, error } = useCall('Cluster/Status', {}, { everyMs: EVERY_MS, timeoutMs: PATIENCE_MS });
  if (error && (!status || error.reason === 'UNREACHABLE')) return { tone: 'danger', sentence: t('health.unreachable'), status };
  if (!status) return { tone: 'plain', sentence: t('health.asking'), status };
  const count = status.nodes.length;
  const up = status.nodes.filter((node) => node.reachable).length;
  if (!status.healthy) return { tone: 'danger', sentence: t('health.broken', { up, count }), status };
  const isFull = status.nodes.some((node) => node.chunks?.problems.includes(DISK_FULL));
  if (isFull) return { tone: 'danger', sentence: t('health.diskFull'), status };
  const [unfit] = faultsOf(status.sentence);
  if (unfit) return { tone: 'warn', sentence: t('health.unfit', { node: unfit.node }), status };
  const lost = status.nodes.some((node) => node.chunks?.lostChunks || node.chunks?.problems.length);
  if (lost) return { tone: 'warn', sentence: t('health.files'), status };
  return up === count
    ? { tone: 'ok', sentence: t('health.good', { count }), status }
    : { tone: 'warn', sentence: t('health.degraded', { up, count }), status };
}
