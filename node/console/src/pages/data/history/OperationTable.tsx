import { Undo2 } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { HistoryOperation } from '@/api/types';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { useFormat } from '@/ui/format';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './history.module.css';
import { Origin } from './Origin';

const FIELDS_SHOWN = 8;
const COUNTS = ['updated', 'removed', 'inserted'] as const;

export interface OperationTableProps {
  operations: readonly HistoryOperation[];
  /** The field that was searched for, which must not be among those that are left out. */
  field: string;
  onUndo: (operation: HistoryOperation) => void;
}

export function OperationTable({ operations, field, onUndo }: OperationTableProps) {
  const { t } = useTranslation('history');
  const format = useFormat();
  const time = ({ firstMs }: HistoryOperation) => (
    <time className={styles.time} dateTime={new Date(firstMs).toISOString()} title={format.relative(firstMs)}>
      <span>{format.day(firstMs)}</span> <span>{format.time(firstMs)}</span>
    </time>
  );
  const counts = (operation: HistoryOperation) => (
    <span className={styles.counts}>
      {COUNTS.filter((kind) => operation[kind]).map((kind) => (
        <span key={kind}>{t(`counts.${kind}`, { count: operation[kind] })}</span>
      ))}
      {operation.isPartial && <Badge tone="warn">{t('partial')}</Badge>}
    </span>
  );
  const fields = ({ fields: all }: HistoryOperation) => (
    <span className={styles.names}>
      {[...all]
        .sort((a, b) => Number(b === field) - Number(a === field))
        .slice(0, FIELDS_SHOWN)
        .map((name) => (
          <Text key={name} code className={styles.name}>
            {name}
          </Text>
        ))}
      {all.length > FIELDS_SHOWN && <span className={styles.aside}>{t('moreFields', { count: all.length - FIELDS_SHOWN })}</span>}
    </span>
  );
  return (
    <Table
      label={t('operations')}
      rows={operations}
      rowKey={({ id }) => id}
      columns={[
        { id: 'time', title: t('time'), render: time },
        {
          id: 'origin',
          title: t('origin.label'),
          render: ({ origin, onBehalf }) => <Origin origin={origin} onBehalf={onBehalf} />,
        },
        { id: 'counts', title: t('changeCounts'), render: counts },
        { id: 'fields', title: t('fields'), isExtra: true, render: fields },
      ]}
      actions={(operation) => (
        <Button
          small
          shrinks
          icon={Undo2}
          whyNot={operation.isPartial ? t('partialText') : undefined}
          onPress={() => onUndo(operation)}
        >
          {t('undo.open')}
        </Button>
      )}
    />
  );
}
