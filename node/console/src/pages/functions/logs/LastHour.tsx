import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { RANGES } from '@/api/series';
import { useRestart } from '@/app/CountedSince';
import { useFormat } from '@/ui/format';
import styles from './logs.module.css';

const FRESH_MS = 10_000;

/** What a function has been doing in the last hour, in one line; nothing when nobody has called it. */
export function LastHour({ env, name }: { env: string; name: string }) {
  const { t } = useTranslation(['functions', 'common']);
  const format = useFormat();
  const { data } = useCall('Insight/FunctionFigures', { env, sinceMs: 0 }, { everyMs: FRESH_MS });
  const restart = useRestart(Date.now() - RANGES.hour);
  const figures = data?.functions.find((one) => one.name === name);
  if (!figures?.calls) return null;
  const { calls, errors, coldStarts, p50Ms, p99Ms } = figures;
  return (
    <p className={styles.facts}>
      <strong>{t('common:lastHour')}</strong>
      {restart && <span>{t('common:completeSince', restart)}</span>}
      <span>{t('figures.calls', { count: calls, calls: format.number(calls) })}</span>
      <span className={errors ? styles.error : undefined}>
        {t('figures.errors', { count: errors, errors: format.number(errors), share: format.percent(errors / calls) })}
      </span>
      {p50Ms !== null && <span>p50 {format.duration(p50Ms)}</span>}
      {p99Ms !== null && <span>p99 {format.duration(p99Ms)}</span>}
      <span>{t('figures.cold', { count: coldStarts, starts: format.number(coldStarts) })}</span>
    </p>
  );
}
