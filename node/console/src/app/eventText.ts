// What `Insight/Events` tells, in words: for lists of events, marks in charts, logs.
import { useCallback } from 'react';
import { useTranslation } from 'react-i18next';
import type { ClusterEvent } from '@/api/types';

/** How much an event matters, as charts and badges colour it. */
export function eventTone({ kind }: Pick<ClusterEvent, 'kind'>): 'plain' | 'warn' | 'danger' {
  if (kind === 'node_unreachable' || kind === 'disk_low') return 'danger';
  return kind === 'election' || kind === 'node_left' || kind === 'overloaded' ? 'warn' : 'plain';
}

/** One sentence on an event. It holds names from data: show it in `<Text>`. */
export function useEventText(): (event: ClusterEvent) => string {
  const { t } = useTranslation('cluster');
  return useCallback(
    ({ kind, node, about, group = 0, detail, env }) => {
      switch (kind) {
        case 'election':
          return t('events.election', { node: about, group, term: detail });
        case 'node_joined':
        case 'node_left':
        case 'node_unreachable':
        case 'node_back':
          return t(`events.${kind}`, { node: about });
        case 'disk_low':
          return t('events.disk_low', { node, detail });
        case 'overloaded':
          return env ? t('events.function_overloaded', { node, name: detail, env }) : t('events.node_overloaded', { node });
        case 'deploy':
          return t('events.deploy', { names: detail.replaceAll(',', ', '), env });
        case 'index_created':
        case 'index_retired':
          return t(`events.${kind}`, { detail, env });
        case 'started':
          return t('events.started', { node: about, version: detail });
        default:
          // From a newer node of a cluster that is being upgraded.
          return [kind, detail].filter(Boolean).join(' ');
      }
    },
    [t],
  );
}
