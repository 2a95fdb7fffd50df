import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { explain } from '@/pages/cluster/causes';
import { EventList } from '@/pages/metrics/EventList';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Quiet } from './Quiet';

const SHOWN = 8;
/** Enough events to find the previous leader of a group. */
const ASKED = 200;
const EVERY_MS = 15_000;

/** Deploys, changes of leader, and nodes that came and went. The Cluster page lists all elections. */
export function RecentEvents() {
  const { t } = useTranslation('home');
  const { data, error, refetch } = useCall('Insight/Events', { limit: ASKED }, { everyMs: EVERY_MS });
  if (!data) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton />;
  const events = explain(data.events)
    .filter(({ event, cause }) => event.kind !== 'election' || (cause && cause.kind !== 'handedOver'))
    .slice(0, SHOWN)
    .map(({ event }) => event);
  if (!events.length) return <Quiet>{t('noEvents')}</Quiet>;
  return <EventList label={t('events')} events={events} isRelative />;
}
