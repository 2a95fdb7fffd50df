import { Pencil, Trash2 } from 'lucide-react';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { nodes } from '@/api/nodes';
import type { ChangeTrigger, TimerTrigger } from '@/api/types';
import { Link } from '@/app/Link';
import { Badge } from '@/ui/Badge';
import { IconButton } from '@/ui/Button';
import { CopyButton } from '@/ui/Copy';
import { DateTime, RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { Table, type TableColumn } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { isRelative, needsAuth, prefixOf } from './httpPath';
import styles from './triggers.module.css';
import { useScheduleText } from './useScheduleText';

interface Edits<T> {
  /** Why nothing can be changed. */
  refusal: string | undefined;
  onEdit: (trigger: T) => void;
  onRemove: (trigger: T) => void;
}

interface ListProps<T> extends Edits<T> {
  label: string;
  /** What stands there when there are none. */
  none: string;
  columns: readonly TableColumn<T>[];
  rows: readonly T[];
  nameOf: (trigger: T) => string;
}

function List<T>({ label, none, columns, rows, nameOf, refusal, onEdit, onRemove }: ListProps<T>) {
  const { t } = useTranslation('functions');
  return (
    <Table
      label={label}
      columns={columns}
      rows={rows}
      rowKey={nameOf}
      empty={<p className={styles.none}>{none}</p>}
      actions={(trigger): ReactNode => (
        <>
          <IconButton
            small
            icon={Pencil}
            label={t('triggers.edit', { name: nameOf(trigger) })}
            whyNot={refusal}
            onPress={() => onEdit(trigger)}
          />
          <IconButton
            small
            icon={Trash2}
            label={t('triggers.remove', { name: nameOf(trigger) })}
            whyNot={refusal}
            onPress={() => onRemove(trigger)}
          />
        </>
      )}
    />
  );
}

/** When the function runs by itself, and when it will the next times. */
export function Timers({ timers, ...edits }: { timers: readonly TimerTrigger[] } & Edits<TimerTrigger>) {
  const { t } = useTranslation(['functions', 'common']);
  const scheduleText = useScheduleText();
  return (
    <List
      {...edits}
      label={t('triggers.timers')}
      none={t('triggers.noTimers')}
      rows={timers}
      nameOf={({ name }) => name}
      columns={[
        { id: 'name', title: t('common:name'), render: ({ name }) => <Text>{name}</Text> },
        {
          id: 'when',
          title: t('triggers.when'),
          render: ({ cron, timeZone, nextMs: [next] }) => (
            <span title={cron}>
              <Text>{scheduleText(cron)}</Text>
              <small className={styles.zone}>
                <Text>{timeZone}</Text>
              </small>
              {next !== undefined && (
                <small className={styles.instead}>
                  <RelativeTime ms={next} />
                </small>
              )}
            </span>
          ),
        },
        { id: 'next', title: t('triggers.next'), isExtra: true, render: ({ nextMs }) => <Next times={nextMs} /> },
      ]}
    />
  );
}

function Next({ times }: { times: readonly number[] }) {
  const { t } = useTranslation('functions');
  const [first, ...later] = times;
  if (first === undefined) return <span className={styles.zone}>{t('triggers.never')}</span>;
  return (
    <ol className={styles.next}>
      <li>
        <RelativeTime ms={first} /> · <DateTime ms={first} />
      </li>
      {later.map((ms) => (
        <li key={ms}>
          <DateTime ms={ms} />
        </li>
      ))}
    </ol>
  );
}

/** Addresses that call the function. */
export function Paths({ env, paths, ...edits }: { env: string; paths: readonly string[] } & Edits<string>) {
  const { t } = useTranslation('functions');
  return (
    <List
      {...edits}
      label={t('triggers.paths')}
      none={t('triggers.noPaths')}
      rows={paths}
      nameOf={(path) => path}
      columns={[
        {
          id: 'address',
          title: t('triggers.address'),
          render: (path) => (
            <span className={styles.address}>
              <a href={addressOf(env, path)} target="_blank" rel="noreferrer">
                <Text>{addressOf(env, path)}</Text>
              </a>
              <CopyButton text={addressOf(env, path)} />
              {isRelative(path) && <Badge>{t('triggers.relative')}</Badge>}
              {needsAuth(path) && <Badge>{t('triggers.auth')}</Badge>}
            </span>
          ),
        },
      ]}
    />
  );
}

/** Where a path of functions is reached on the node that answers this page. */
export const addressOf = (env: string, path: string) => `${nodes.current}/http/${encodeURIComponent(env)}${prefixOf(path)}`;

/** Changes of documents that call the function. */
export function Changes({ changes, ...edits }: { changes: readonly ChangeTrigger[] } & Edits<ChangeTrigger>) {
  const { t } = useTranslation(['functions', 'common']);
  const format = useFormat();
  const kindsText = ({ kinds }: ChangeTrigger) =>
    format.list(KINDS.filter((kind) => kinds.includes(kind)).map((kind) => t(`triggers.kind.${kind}`)));
  return (
    <List
      {...edits}
      label={t('triggers.changes')}
      none={t('triggers.noChanges')}
      rows={changes}
      nameOf={({ name }) => name}
      columns={[
        { id: 'name', title: t('common:name'), render: ({ name }) => <Text>{name}</Text> },
        {
          id: 'collection',
          title: t('triggers.collection'),
          render: (change) => (
            <>
              <Link to={['data', change.collection]}>
                <Text>{change.collection}</Text>
              </Link>
              <small className={styles.instead}>{kindsText(change)}</small>
            </>
          ),
        },
        { id: 'kinds', title: t('triggers.kinds'), isExtra: true, render: kindsText },
        {
          id: 'filter',
          title: t('common:filter'),
          isExtra: true,
          render: ({ filter }) => filter && <Text code>{filter}</Text>,
        },
      ]}
    />
  );
}

/** What can happen to a document. */
export const KINDS = ['insert', 'update', 'delete', 'enter'] as const;
