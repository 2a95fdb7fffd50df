import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';

/** When the node that started last did so, if that was after `fromMs`. A restart clears a node's counters. */
export function useRestart(fromMs: number): { node: number; time: string } | undefined {
  const format = useFormat();
  const { data, dataUpdatedAt } = useCall('Cluster/Status', {});
  const [last] = (data?.nodes ?? []).filter((node) => node.reachable).sort((a, b) => a.uptimeS - b.uptimeS);
  if (!last) return undefined;
  const startedMs = dataUpdatedAt - last.uptimeS * 1000;
  // The seconds would differ with each response.
  return startedMs > fromMs ? { node: last.id, time: format.dateTime(startedMs).replace(/:\d\d$/, '') } : undefined;
}

/** Says so if the counters do not cover the whole period from `fromMs`. */
export function CountedSince({ fromMs }: { fromMs: number }) {
  const { t } = useTranslation('common');
  const restart = useRestart(fromMs);
  return restart && <Note>{t('countedSince', restart)}</Note>;
}
