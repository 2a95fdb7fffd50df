import { useMemo } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { CountedSince } from '@/app/CountedSince';
import { useEventText } from '@/app/eventText';
import { Page, Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { useUrlState } from '@/app/urlState';
import { CopyAs } from '@/ui/Copy';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { ChartCard } from './ChartCard';
import { type ChartPlan, groupsOf } from './charts';
import { EventList } from './EventList';
import { FiguresPanel } from './FiguresPanel';
import { type Figures, seriesRequest, useFigures } from './figures';
import { concerning, marksOf } from './marks';
import styles from './metrics.module.css';
import { Prometheus } from './Prometheus';
import { TimeBar } from './TimeBar';
import { hasBefore, spanState, useSpan, VIEW } from './view';

/** All that nodes may tell at once. */
const EVENTS_MAX = 1000;
/** More would be no list to read; the page of the cluster has them all. */
const EVENTS_SHOWN = 50;

export default function MetricsPage() {
  const { t } = useTranslation('metrics');
  const { env } = usePlace();
  const { can } = useAccess();
  const [view, setView] = useUrlState(VIEW);
  const span = useSpan(view);

  // A role for one environment shows nothing of the others.
  const seesAll = can('schema.view', '');
  const scope = view.of === 'cluster' && seesAll ? '' : env;
  const how = { byNode: view.nodes, hasBefore: view.before && hasBefore(span, Date.now()) };
  const ofScope = useFigures(scope, span, how);
  const ofAll = useFigures(seesAll ? '' : undefined, span, how);

  const events = useCall('Insight/Events', { sinceMs: span.fromMs, limit: EVENTS_MAX }, { keepLast: true });
  const shown = useMemo(() => {
    const told = (events.data?.events ?? []).filter(({ atMs }) => atMs >= span.fromMs && (span.isLive || atMs <= span.toMs));
    return concerning(told, scope);
  }, [events.data, scope, span.fromMs, span.toMs, span.isLive]);
  const isUnmeasured = ofScope.answer?.series.every(({ values }) => values.every((value) => value === null));
  const textOf = useEventText();
  const stepMs = ofScope.answer?.stepMs ?? 0;
  const marks = useMemo(() => marksOf(shown, stepMs, textOf), [shown, stepMs, textOf]);

  const groups = groupsOf(view.nodes).map((group) => ({
    ...group,
    figures: group.id === 'nodes' ? ofAll : ofScope,
    env: group.id === 'nodes' ? '' : scope,
  }));
  const open = groups
    .flatMap((group) => group.charts.map((plan) => ({ ...group, plan })))
    .find(({ plan }) => plan.id === view.table);

  return (
    <Page
      title={t('title')}
      actions={<CopyAs of={{ method: 'Insight/Series', request: seriesRequest(scope, span, view.nodes) }} />}
    >
      <TimeBar view={view} span={span} env={env} seesAll={seesAll} onChange={(changes) => setView(changes, { push: true })} />
      {isUnmeasured ? <Note>{t('unmeasured')}</Note> : <CountedSince fromMs={span.fromMs} />}
      {groups.map(({ id, charts, figures }) => (
        <Section key={id} title={t(`groups.${id}`)}>
          {id === 'nodes' && !seesAll ? (
            <p className={styles.lead}>{t('nodesClosed', { env })}</p>
          ) : (
            <Charts
              charts={charts}
              figures={figures}
              card={(plan) => (
                <ChartCard
                  key={plan.id}
                  plan={plan}
                  figures={figures}
                  marks={marks}
                  onZoom={(from, to) => setView(spanState(from, to), { push: true })}
                  onTable={() => setView({ table: plan.id })}
                />
              )}
            />
          )}
        </Section>
      ))}
      <Section title={t('events')}>
        {events.error && !events.data ? (
          <ErrorNote error={events.error} onRetry={events.refetch} />
        ) : shown.length ? (
          <EventList label={t('events')} events={shown.slice(0, EVENTS_SHOWN)} />
        ) : (
          <p className={styles.lead}>{t('noEvents')}</p>
        )}
      </Section>
      <Prometheus />
      {open && <FiguresPanel plan={open.plan} figures={open.figures} env={open.env} onClose={() => setView({ table: '' })} />}
    </Page>
  );
}

interface ChartsProps {
  charts: readonly ChartPlan[];
  figures: Figures;
  card: (plan: ChartPlan) => React.ReactNode;
}

/** The charts of a group, or what stands there before they come. */
function Charts({ charts, figures, card }: ChartsProps) {
  if (!figures.answer) {
    return figures.error ? <ErrorNote error={figures.error} onRetry={figures.retry} /> : <Skeleton lines={6} />;
  }
  return (
    <div className={styles.charts} aria-busy={figures.isOld}>
      {charts.map(card)}
    </div>
  );
}
