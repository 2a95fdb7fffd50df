import { Fragment, type MouseEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { StartRestoreRequestInput } from '@/api/types';
import { Button } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { DateTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import styles from './backups.module.css';
import { EnvironmentName } from './EnvironmentName';
import { CLUSTER, type Coverage, nearest, type Period } from './periods';
import { useZone } from './useZone';

/** The width of a bar in its own coordinates. */
const WIDTH = 1_000;
/** Without continuous backup, each full backup is a period of its own. */
const PERIODS_STEP = 50;

export interface TimelineProps {
  coverage: readonly Coverage[];
  /** When the backups were listed, which is where the timeline ends. */
  listedAtMs: number;
  onRestore: (request: StartRestoreRequestInput) => void;
}

/** The restorable periods of all environments on one time axis. */
export function Timeline({ coverage, listedAtMs, onRestore }: TimelineProps) {
  const { t } = useTranslation('backups');
  const { zone } = useZone();
  const shown = coverage.filter(({ periods }) => periods.length);
  if (!shown.length) return <p className={styles.hint}>{t('timeline.none')}</p>;
  const fromMs = Math.min(...shown.map(({ periods }) => periods[0]?.fromMs ?? listedAtMs));
  const untilMs = Math.max(fromMs + 1, listedAtMs, ...shown.map(({ periods }) => periods.at(-1)?.untilMs ?? 0));
  return (
    <>
      <p className={styles.hint}>{t('timeline.text', { zone })}</p>
      <div className={styles.timeline}>
        <div className={styles.axis}>
          <DateTime ms={fromMs} />
          <DateTime ms={untilMs} />
        </div>
        {shown.map(({ env, periods }) => (
          <Track
            key={env}
            env={env}
            periods={periods}
            axis={{ fromMs, untilMs }}
            onChoose={env === CLUSTER ? undefined : (atMs) => onRestore({ env, atMs })}
          />
        ))}
      </div>
    </>
  );
}

interface TrackProps {
  env: string;
  periods: readonly Period[];
  axis: Period;
  /** Undefined if the console cannot restore it. */
  onChoose: ((atMs: number) => void) | undefined;
}

function Track({ env, periods, axis, onChoose }: TrackProps) {
  const { t } = useTranslation('backups');
  const [isOpen, setOpen] = useState(false);
  const length = axis.untilMs - axis.fromMs;
  const x = (ms: number) => (((ms - axis.fromMs) / length) * WIDTH).toFixed(2);
  const path = (spans: readonly Period[]) =>
    spans.map(({ fromMs, untilMs }) => `M${x(fromMs)} 0H${x(untilMs)}V1H${x(fromMs)}Z`).join('');
  const whole = { fromMs: periods[0]?.fromMs ?? 0, untilMs: periods.at(-1)?.untilMs ?? 0 };
  const choose = ({ currentTarget, clientX }: MouseEvent) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    const atMs = nearest(periods, Math.round(axis.fromMs + ((clientX - left) / width) * length));
    if (atMs !== undefined) onChoose?.(atMs);
  };
  return (
    <div className={styles.track}>
      <strong>
        <EnvironmentName env={env} />
      </strong>
      {/* The list below offers the same to the keyboard and to screen readers. */}
      <svg
        className={classes(styles.bar, onChoose && styles.chooses)}
        viewBox={`0 0 ${WIDTH} 1`}
        preserveAspectRatio="none"
        aria-hidden="true"
        data-env={env}
        onClick={choose}
      >
        <path className={styles.gaps} d={path([whole])} />
        <path className={styles.periods} d={path(periods)} />
      </svg>
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          <span className="visually-hidden">{env}: </span>
          {periods.length > 1 ? t('timeline.gaps', { count: periods.length - 1 }) : t('timeline.noGaps')}
        </summary>
        {isOpen && <PeriodList periods={periods} onChoose={onChoose} />}
      </details>
    </div>
  );
}

/** The periods and the gaps between them, newest first. */
function PeriodList({ periods, onChoose }: Pick<TrackProps, 'periods' | 'onChoose'>) {
  const { t } = useTranslation(['backups', 'ui']);
  const format = useFormat();
  const [limit, setLimit] = useState(PERIODS_STEP);
  const newestFirst = [...periods].reverse();
  return (
    <ul className={styles.periodList}>
      {newestFirst.slice(0, limit).map(({ fromMs, untilMs }, at) => {
        const earlier = newestFirst[at + 1];
        const [from, until] = [format.dateTime(fromMs), format.dateTime(untilMs)];
        return (
          <Fragment key={fromMs}>
            <li>
              {from === until ? until : `${from} – ${until}`}
              {onChoose && (
                <Button small kind="quiet" onPress={() => onChoose(untilMs)}>
                  {t('restore.action')}
                  <span className="visually-hidden"> {until}</span>
                </Button>
              )}
            </li>
            {earlier && (
              <li className={styles.gap}>{t('timeline.gap', { length: format.duration(fromMs - earlier.untilMs) })}</li>
            )}
          </Fragment>
        );
      })}
      {periods.length > limit && (
        <li>
          <Button small onPress={() => setLimit(limit + PERIODS_STEP)}>
            {t('ui:showMore', { count: periods.length - limit })}
          </Button>
        </li>
      )}
    </ul>
  );
}
