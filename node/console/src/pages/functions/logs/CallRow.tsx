import { ChevronRight } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { FunctionLogEntry } from '@/api/types';
import { TraceLink } from '@/pages/logs/traces/parts';
import { Badge, StatusDot } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { CopyButton } from '@/ui/Copy';
import { classes } from '@/ui/classes';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import { CallFacts } from './CallFacts';
import { hasFailed, headline, SOURCES } from './calls';
import { Lines } from './Lines';
import styles from './logs.module.css';

/** Calls that are older have their day beside the time. */
const SAME_DAY_MS = 12 * 3600 * 1000;

export interface CallRowProps {
  entry: FunctionLogEntry;
  isOpen: boolean;
  onTurn: () => void;
  /** Shows everything of one request. */
  onRequest: (requestId: string) => void;
}

/** One call on one line; opened, with all that it has printed. */
export function CallRow({ entry, isOpen, onTurn, onRequest }: CallRowProps) {
  const { t } = useTranslation('functions');
  const format = useFormat();
  const failed = hasFailed(entry);
  const isOld = Date.now() - entry.startedAtMs > SAME_DAY_MS;
  const source = SOURCES.find((one) => one === entry.source);
  return (
    <div className={styles.call}>
      <button type="button" className={styles.head} aria-expanded={isOpen} onClick={onTurn}>
        <ChevronRight className={styles.arrow} />
        <StatusDot tone={failed ? 'danger' : 'ok'} label={failed ? t('test.failed') : t('test.returned')} />
        <time title={format.dateTime(entry.startedAtMs)}>
          {isOld && `${format.day(entry.startedAtMs)} `}
          {format.time(entry.startedAtMs, !isOld)}
        </time>
        <span className={styles.took}>{format.duration(entry.tookUs / 1000)}</span>
        <span className={styles.source}>{source ? t(`logs.sources.${source}`) : entry.source}</span>
        <span className={classes(styles.headline, failed && styles.error)}>
          <Text>{headline(entry)}</Text>
        </span>
        {entry.lines.length > 1 && <span className={styles.count}>{format.number(entry.lines.length)}</span>}
      </button>
      {isOpen && (
        <div className={styles.body}>
          <div className={styles.about}>
            <CallFacts entry={entry} />
            <span className={styles.request}>
              <Button small kind="quiet" onPress={() => onRequest(entry.requestId)}>
                {entry.requestId}
              </Button>
              <CopyButton text={entry.requestId} label={t('logs.copyRequest')} />
            </span>
            <TraceLink requestId={entry.requestId} />
          </div>
          {failed && (
            <p className={styles.error}>
              <Badge tone="danger">{entry.outcome}</Badge> <Text lines>{entry.message}</Text>
            </p>
          )}
          {entry.lines.length ? <Lines entry={entry} /> : <p className={styles.cut}>{t('test.silent')}</p>}
        </div>
      )}
    </div>
  );
}
