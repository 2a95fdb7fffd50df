import { useTranslation } from 'react-i18next';
import { Button } from '@/ui/Button';
import { Select } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { ErrorNote, Note } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { ValueTree } from '@/ui/ValueTree';
import { at } from '@/values/value';
import styles from '../documents.module.css';
import { problemText } from '../transfer/problem';
import { reasonText } from './reasons';
import { type Findings, writeOf } from './rows';
import type { Previewed } from './usePreview';

/** The documents that are shown. */
const SHOWN = 3;
const TYPES = ['string', 'int', 'double', 'bool', 'date', 'objectid', 'json'];

/** A quantity, as opposed to a code with a leading zero or a phone number. */
const NUMBER = /^-?(0|[1-9]\d{0,9})(\.\d+)?$/;

interface TypesProps {
  /** Entries such as `born:date`. */
  types: readonly string[];
  onTypes: (types: string[]) => void;
}

/** What was detected in a file, and the first documents or updates that an import would write. */
export function Preview({ previewed, onInfer, ...typing }: { previewed: Previewed; onInfer: () => void } & TypesProps) {
  const { t } = useTranslation('data');
  const format = useFormat();
  const { of, findings, rows, error } = previewed;
  const wrong = rows.filter(({ document }) => !document);
  // By their numbers, as the problems are.
  const documents = rows.flatMap((row) => {
    const written = writeOf(row);
    return written ? [[String(row.number), written] as const] : [];
  });
  const numeric = numericTextColumns(previewed, typing.types);
  const facts = [
    findings?.format.toUpperCase(),
    format.bytes(of.file.size),
    findings?.encoding,
    findings?.sheet,
    findings?.timezone,
  ];
  return (
    <div className={styles.previewParts}>
      <p className={styles.fileName}>
        <Text>{of.file.name}</Text>
        <span>
          <Text>{facts.filter(Boolean).join(' · ')}</Text>
        </span>
      </p>
      {error !== undefined && <ErrorNote error={error} />}
      {findings?.notes[0] && (
        <Note>
          <Text lines>{findings.notes.map(problemText).join('\n')}</Text>
        </Note>
      )}
      {wrong[0] && (
        <Note tone="warn">
          <span>{t('import.wrong', { count: wrong.length, rows: rows.length })}</span>
          <span>
            {t('import.row', { number: wrong[0].number })}
            <Text>{reasonText(wrong[0].problem)}</Text>
          </span>
        </Note>
      )}
      {numeric.length > 0 && (
        <Note
          tone="warn"
          actions={
            <Button small onPress={onInfer}>
              {t('import.asNumbers')}
            </Button>
          }
        >
          <Text>{t('import.numericText', { columns: format.list(numeric) })}</Text>
        </Note>
      )}
      {findings?.columns[0] && <ColumnTypes columns={findings.columns} {...typing} />}
      {documents[0] && (
        <div className={styles.preview}>
          <ValueTree value={{ type: 'object', fields: documents.slice(0, SHOWN) }} depth={2} />
        </div>
      )}
    </div>
  );
}

/** The columns that would be stored as strings by default, although all their previewed cells are numbers. */
function numericTextColumns({ of, findings, rows }: Previewed, types: readonly string[]): string[] {
  if (of.options.infer_types || findings?.format !== 'csv') return [];
  const isNumeric = (name: string) => {
    const cells = rows.flatMap(({ document }) => at(document, name) ?? []);
    return cells.length > 0 && cells.every((cell) => cell.type === 'string' && NUMBER.test(cell.text));
  };
  return findings.columns
    .map(({ name }) => name)
    .filter((name) => name !== '_id' && !types.includes(`${name}:string`) && isNumeric(name));
}

function ColumnTypes({ columns, types, onTypes }: Pick<Findings, 'columns'> & TypesProps) {
  const { t } = useTranslation(['data', 'common']);
  const chosen = (name: string): string | undefined => TYPES.find((type) => types.includes(`${name}:${type}`));
  const change = (name: string, type: string): void =>
    onTypes([
      ...types.filter((entry) => entry !== `${name}:${chosen(name)}`),
      ...(TYPES.includes(type) ? [`${name}:${type}`] : []),
    ]);
  return (
    <Table
      label={t('import.columns')}
      rows={columns}
      rowKey={({ name }) => name}
      columns={[
        { id: 'name', title: t('import.column'), render: ({ name }) => <Text code>{name}</Text> },
        {
          id: 'type',
          title: t('common:type'),
          render: ({ name, type }) => (
            <Select
              small
              hideLabel
              label={t('import.typeOf', { name })}
              value={chosen(name) ?? type}
              onChange={(next) => change(name, next)}
              options={[...new Set([...TYPES, type])].map((id) => ({ id, label: id }))}
            />
          ),
        },
      ]}
    />
  );
}
