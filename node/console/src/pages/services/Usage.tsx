import { ChartLine } from 'lucide-react';
import { Fragment } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { AiUsage } from '@/api/types';
import { useFormat } from '@/ui/format';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import styles from './services.module.css';
import { Long } from './UpstreamList';

const REFRESH_MS = 10_000;
const TABLES = [
  ['users', 'user'],
  ['models', 'model'],
] as const;
const COUNTS = ['requests', 'promptTokens', 'completionTokens'] as const;

/** The tokens that apps have used. */
export function Usage({ env }: { env: string }) {
  const { t } = useTranslation('services');
  const format = useFormat();
  const { data, error, refetch } = useCall('Upstreams/GetAiUsage', { env }, { everyMs: REFRESH_MS });
  if (!data) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton />;
  const counts = COUNTS.map((id) => ({
    id,
    title: t(`usage.${id}`),
    isNumber: true,
    isExtra: id === 'requests',
    render: (row: AiUsage) => format.number(row[id]),
  }));
  return (
    <>
      <p className={styles.lead}>{t('usage.text')}</p>
      {TABLES.map(([list, subject]) => (
        <Fragment key={list}>
          <h2>{t(`usage.${list}`)}</h2>
          <Table
            label={t(`usage.${list}`)}
            rows={data[list]}
            rowKey={(row) => `${row.day}/${row.subject}`}
            empty={<EmptyState icon={ChartLine} title={t('usage.none')} />}
            columns={[
              { id: 'day', title: t('usage.day'), render: ({ day }) => day },
              { id: 'subject', title: t(`usage.${subject}`), render: (row) => <Long>{row.subject}</Long> },
              ...counts,
            ]}
          />
        </Fragment>
      ))}
    </>
  );
}
