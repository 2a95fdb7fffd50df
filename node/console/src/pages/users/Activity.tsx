import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { usePlace } from '@/app/place';
import { usePreferences } from '@/app/preferences';
import { Chart } from '@/ui/chart/Chart';
import { useFormat } from '@/ui/format';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import styles from './users.module.css';

const DAYS = 30;
const COUNTS = ['active', 'created'] as const;

/** Active and new users by day. */
export default function Activity() {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const format = useFormat();
  const zone = usePreferences().timeZone === 'UTC' ? 'Z' : '';
  const { data, error, refetch } = useCall('Visits/ListActiveUsers', { env, days: DAYS });
  if (!data) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton lines={6} />;
  return (
    <div className={styles.activity}>
      <Chart
        label={t('activity.chart')}
        // Midnight in the reader's zone, so that the axis names the same days everywhere.
        times={data.days.map(({ day }) => Date.parse(`${day}T00:00:00${zone}`))}
        series={COUNTS.map((id) => ({ label: t(`activity.${id}`), values: data.days.map((day) => day[id]) }))}
        format={(count) => (Number.isInteger(count) ? format.number(count) : '')}
      />
      <Note>{t('activity.about')}</Note>
      <Table
        label={t('tabs.activity')}
        rows={[...data.days].reverse()}
        rowKey={({ day }) => day}
        columns={[
          { id: 'day', title: t('activity.day'), render: ({ day }) => day },
          { id: 'active', title: t('activity.active'), isNumber: true, render: ({ active }) => format.number(active) },
          { id: 'created', title: t('activity.created'), isNumber: true, render: ({ created }) => format.number(created) },
        ]}
      />
    </div>
  );
}
