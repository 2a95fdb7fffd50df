import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { NEWS_MS, newest, RANGES, type Range, totalOf, valuesOf } from '@/api/series';
import { CountedSince } from '@/app/CountedSince';
import { Link } from '@/app/Link';
import { usePlace } from '@/app/place';
import { useClock } from '@/ui/clock';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Sparkline } from '@/ui/Sparkline';
import styles from './home.module.css';

/** Points of a line that is some 250 pixels wide. */
const POINTS_MAX = 60;
/** Some requests always fail, such as those without a right to what they ask for. More than this share stand out. */
const BAD_SHARE = 0.01;

/** How requests and functions of the environment went lately, a line each. */
export function Trends({ range }: { range: Range }) {
  const { t } = useTranslation('home');
  const { env } = usePlace();
  const format = useFormat();
  const sinceMs = useClock(NEWS_MS[range]) - RANGES[range];
  const { data, error, refetch } = useCall('Insight/Series', { env, sinceMs, pointsMax: POINTS_MAX }, { keepLast: true });
  if (error && !data) return <ErrorNote error={error} onRetry={refetch} />;

  const show = (value: number | undefined, write: (value: number) => string) => (value === undefined ? '–' : write(value));
  const requests = totalOf(data, 'requests');
  const errors = totalOf(data, 'errors');
  const share = requests ? errors / requests : 0;
  const failed = totalOf(data, 'function_errors');
  const p50 = valuesOf(data, 'latency_p50');
  const p99 = valuesOf(data, 'latency_p99');
  const slowest = newest(p99);
  const line = (name: Parameters<typeof valuesOf>[1], label: string, tone: 'accent' | 'danger' = 'accent') => (
    <Sparkline values={valuesOf(data, name)} label={t('trendOf', { name: label })} tone={tone} height={36} />
  );
  return (
    <>
      <CountedSince fromMs={sinceMs} />
      <div className={styles.cards}>
        <Trend range={range} name={t('requests')} value={show(data && requests, format.short)}>
          <span>
            {requests
              ? t('perMinute', { shown: format.short(Math.round(60 * (newest(valuesOf(data, 'requests')) ?? 0))) })
              : t('noRequests')}
          </span>
          {line('requests', t('requests'))}
        </Trend>
        <Trend range={range} name={t('latency')} value={show(newest(p50), format.duration)}>
          <span>{slowest === undefined ? t('noLatency') : t('slowest', { time: format.duration(slowest) })}</span>
          <Sparkline values={p99} below={p50} label={t('trendOf', { name: t('latency') })} height={36} />
        </Trend>
        <Trend range={range} name={t('errors')} value={format.percent(share)} isBad={share >= BAD_SHARE}>
          <span>{t('failed', { count: errors, shown: format.short(errors) })}</span>
          {line('errors', t('errors'), errors ? 'danger' : 'accent')}
        </Trend>
        <Trend range={range} name={t('calls')} value={show(data && totalOf(data, 'function_calls'), format.short)}>
          <span>{t('failed', { count: failed, shown: format.short(failed) })}</span>
          {line('function_calls', t('calls'))}
        </Trend>
      </div>
    </>
  );
}

interface TrendProps {
  range: Range;
  name: string;
  value: string;
  isBad?: boolean;
  /** What else there is to say, and the line. */
  children: ReactNode;
}

function Trend({ range, name, value, isBad = false, children }: TrendProps) {
  return (
    <Link to={['metrics']} search={{ range }} className={styles.card}>
      <span className={styles.name}>{name}</span>
      <strong className={isBad ? styles.bad : undefined}>{value}</strong>
      {children}
    </Link>
  );
}
