// The documents of a watched query, and what happens to them.

import { useTranslation } from 'react-i18next';
import { Badge, type Tone } from '@/ui/Badge';
import { classes } from '@/ui/classes';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import { useSummary } from '@/ui/ValueText';
import { ValueTree } from '@/ui/ValueTree';
import { VirtualList } from '@/ui/VirtualList';
import { summary } from '@/values/text';
import { at, type Value } from '@/values/value';
import type { LiveDocument, LiveEvent } from './result';
import styles from './watch.module.css';

const TONES: Readonly<Record<LiveEvent['kind'], Tone>> = { found: 'plain', entered: 'ok', changed: 'accent', left: 'warn' };

export function Documents({ documents }: { documents: readonly LiveDocument[] }) {
  const summarize = useSummary();
  const { t } = useTranslation('dataTools');
  return (
    <VirtualList
      label={t('watch.documents')}
      items={documents}
      itemKey={({ key }) => key}
      render={({ value, changes }) => (
        <details className={styles.item}>
          <summary>
            {/* A new element each time, so that each change lights up. */}
            <span key={changes} className={classes(styles.line, changes > 0 && styles.fresh)}>
              <Id id={at(value, '_id')} />
              <span className={styles.rest}>
                <Text>{summarize(besidesId(value))}</Text>
              </span>
            </span>
          </summary>
          <ValueTree value={value} />
        </details>
      )}
    />
  );
}

export function Events({ events }: { events: readonly LiveEvent[] }) {
  const { t } = useTranslation('dataTools');
  return (
    <VirtualList
      followsEnd
      label={t('watch.events')}
      items={events}
      itemKey={({ id }) => String(id)}
      render={(event) =>
        event.document ? (
          <details className={styles.item}>
            <summary>
              <EventLine event={event} />
            </summary>
            <ValueTree value={event.document} />
          </details>
        ) : (
          <div className={styles.item}>
            <EventLine event={event} />
          </div>
        )
      }
    />
  );
}

function EventLine({ event: { atMs, kind, about, fields, count } }: { event: LiveEvent }) {
  const { t } = useTranslation('dataTools');
  const { time, number } = useFormat();
  return (
    <span className={styles.line}>
      <time dateTime={new Date(atMs).toISOString()}>{time(atMs, true)}</time>
      <Badge tone={TONES[kind]}>{t(`watch.kinds.${kind}`)}</Badge>
      <Id id={about} />
      <span className={styles.rest}>
        {kind === 'found' ? t('watch.found', { count, documents: number(count) }) : <Text>{fields.join(', ')}</Text>}
      </span>
    </span>
  );
}

/** Of a document whose id stands beside it already. */
function besidesId(value: Value): Value {
  return value.type === 'object' ? { ...value, fields: value.fields.filter(([name]) => name !== '_id') } : value;
}

function Id({ id }: { id: Value | undefined }) {
  return id ? <Text code>{summary(id, 40)}</Text> : null;
}
