import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { BackgroundJob, NodeStatus } from '@/api/types';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table, type TableColumn } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './cluster.module.css';

const EVERY_MS = 5_000;
const TONES = { running: 'ok', restarting: 'warn', finished: 'plain', failed: 'danger' } as const;

const isKnown = (state: string): state is keyof typeof TONES => Object.hasOwn(TONES, state);
const useJobs = () => useCall('Jobs/ListJobs', {}, { everyMs: EVERY_MS });

function useColumns(): TableColumn<BackgroundJob>[] {
  const { t } = useTranslation(['jobs', 'common']);
  const format = useFormat();
  return [
    {
      id: 'name',
      title: t('job'),
      render: ({ name, critical, lastError }) => (
        <>
          <Text code>{name}</Text> {critical && <Badge>{t('critical')}</Badge>}
          {lastError && (
            <p className={styles.jobError}>
              {t('lastPass')} <Text>{lastError}</Text>
            </p>
          )}
        </>
      ),
    },
    {
      id: 'state',
      title: t('common:state'),
      render: ({ state, failing }) => (
        <span className={styles.badges}>
          {isKnown(state) ? (
            <Badge hasDot tone={TONES[state]}>
              {t(`states.${state}`)}
            </Badge>
          ) : (
            state
          )}
          {failing && <Badge tone="danger">{t('failing')}</Badge>}
        </span>
      ),
    },
    { id: 'age', title: t('age'), isNumber: true, isExtra: true, render: ({ stateAgeS }) => format.duration(stateAgeS * 1000) },
    { id: 'failures', title: t('failures'), isNumber: true, render: ({ failures }) => format.number(failures) },
  ];
}

/** The background jobs that have failed since their node started, or whose last pass failed. */
export function FailedJobs({ nodes }: { nodes: readonly NodeStatus[] }) {
  const { t } = useTranslation(['jobs', 'cluster']);
  const format = useFormat();
  const columns = useColumns();
  const { data, error, refetch } = useJobs();
  const reports = data?.nodes ?? [];
  const all = reports.flatMap(({ node, jobs }) => jobs.map((job) => ({ ...job, node })));
  const failed = all.filter(({ failures, lastError }) => failures || lastError);
  const silent = nodes.map(({ id }) => id).filter((id) => !reports.some(({ node }) => node === id));
  return (
    <Section title={t('title')}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && !error && (
        <>
          <p>{t(failed.length ? 'someFailed' : 'noneFailed')}</p>
          {silent.length > 0 && (
            <p className={styles.hint}>{t('silent', { count: silent.length, nodes: format.list(silent) })}</p>
          )}
        </>
      )}
      {failed.length > 0 && (
        <Table<BackgroundJob & { node: number }>
          label={t('failedJobs')}
          rows={failed}
          rowKey={({ node, name }) => `${node} ${name}`}
          columns={[
            {
              id: 'node',
              title: t('cluster:nodeColumn'),
              render: ({ node }) => (
                <Link to={['cluster', String(node)]}>
                  <span className={styles.whole}>{t('cluster:node', { id: node })}</span>
                </Link>
              ),
            },
            ...columns,
          ]}
        />
      )}
    </Section>
  );
}

/** All background jobs of one node. Shows nothing if it does not report them. */
export function NodeJobs({ id }: { id: number }) {
  const { t } = useTranslation('jobs');
  const columns = useColumns();
  const jobs = useJobs().data?.nodes.find(({ node }) => node === id)?.jobs;
  if (!jobs) return null;
  return (
    <section className={styles.part}>
      <h3>{t('title')}</h3>
      <p className={styles.hint}>{t('criticalText')}</p>
      <Table label={t('title')} rows={jobs} rowKey={({ name }) => name} columns={columns} />
    </section>
  );
}
