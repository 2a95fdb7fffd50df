import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { UndoConflict } from '@/api/types';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { ValueText } from '@/ui/ValueText';
import { at, decode } from '@/values/value';
import { idOf, keyOf } from '../../documents/id';
import tab from '../../tools.module.css';
import { conflictCount, type Tally } from './tally';
import styles from './undo.module.css';

const REASONS = [
  'changed',
  'recreated',
  'removed',
  'duplicate',
  'refused',
  'too_many',
  'corrected',
  'negative',
  'erased',
  'enclosed',
  'unlinked',
] as const;
const VALUES = ['before', 'written', 'current'] as const;

/** The documents that stay as they are: why, what helps, and their values. `children` are ways to resolve them. */
export function Conflicts({ tally, children }: { tally: Tally; children?: ReactNode }) {
  const { t } = useTranslation('history');
  const { conflicts, reasons } = tally;
  const count = conflictCount(tally);
  if (!count) return null;
  const hasValues = ({ values = {} }: UndoConflict) => Object.keys(values).length > 0;
  const what = ({ field, reason }: UndoConflict) => {
    const known = REASONS.find((one) => one === reason);
    return field || !known ? <Text code>{field || reason}</Text> : t(`conflicts.reasons.${known}`);
  };
  return (
    <>
      <h3>{t('conflicts.title')}</h3>
      <ul className={styles.lines}>
        {REASONS.filter((reason) => reasons[reason]).map((reason) => (
          <li key={reason}>{t(`conflicts.remedies.${reason}`, { count: reasons[reason] ?? 0 })}</li>
        ))}
      </ul>
      {children}
      <div className={styles.conflicts}>
        <Table
          label={t('conflicts.title')}
          rows={conflicts}
          rowKey={({ document }) => keyOf(decode(document))}
          columns={[
            { id: 'id', title: '_id', render: ({ document }) => <ValueText value={idOf(decode(document))} /> },
            { id: 'what', title: t('conflicts.what'), render: what },
            ...(conflicts.some(hasValues) ? VALUES : []).map((name) => ({
              id: name,
              title: t(`conflicts.${name}`),
              render: (conflict: UndoConflict) => hasValues(conflict) && <ValueText value={at(decode(conflict.values), name)} />,
            })),
          ]}
        />
      </div>
      {count > conflicts.length && <p className={tab.hint}>{t('conflicts.first', { shown: conflicts.length, count })}</p>}
    </>
  );
}
