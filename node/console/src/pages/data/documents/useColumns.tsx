import { useEffectEvent, useMemo, useState } from 'react';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { TypeTag } from '@/ui/Badge';
import type { Column } from '@/ui/grid/columns';
import { ValueText } from '@/ui/ValueText';
import type { Scalar, Value, ValueType } from '@/values/value';
import { changePlace } from './change';
import styles from './documents.module.css';
import { canBeNamed, type Field, fitsCell, typeToWrite, valueAt } from './fields';
import { FileOfValue } from './files/Thumbnail';
import { idOf, writeId } from './id';
import type { SortKey } from './query';
import { ScalarField } from './ScalarField';
import type { Edit } from './useSave';

const NUMBERS: ReadonlySet<ValueType> = new Set<ValueType>(['int', 'long', 'double', 'decimal']);
const WIDTHS: Partial<Record<ValueType, number>> = {
  bool: 100,
  int: 140,
  long: 140,
  double: 140,
  date: 250,
  string: 200,
  object: 260,
  array: 200,
};
const WIDTH_USUAL = 180;
const ID_WIDTH_MAX = 160;
const HEAD_WIDTH_MAX = 260;
/** Pixels of a character, and of all that stands around the text. */
const HEAD = { character: 6.5, around: 54 };
const CELL = { character: 9, around: 20 };

/** Room for the head and for what is usual for the type. Short ids leave theirs to the other columns. */
function widthOf({ path, types: [type = 'null'], longest }: Field, tag: string): number {
  const head = Math.min(HEAD.around + (path.length + tag.length) * HEAD.character, HEAD_WIDTH_MAX);
  const cell = path === '_id' ? Math.min(CELL.around + longest * CELL.character, ID_WIDTH_MAX) : (WIDTHS[type] ?? WIDTH_USUAL);
  return Math.floor(Math.max(head, cell));
}

export interface ColumnsOptions {
  collection: string;
  fields: readonly Field[];
  sort: readonly SortKey[];
  onSort: (path: string, adds: boolean) => void;
  save: (edit: Edit) => Promise<void>;
}

/** A column for each field, with the types that are found there. Cells that fit one line can be edited. */
export function useColumns({ collection, fields, sort, onSort, save }: ColumnsOptions): Column<Value>[] {
  const mayWrite = useAccess().can('data.write');
  const sortBy = useEffectEvent(onSort);
  const saveCell = useEffectEvent(save);
  return useMemo(
    () =>
      fields.map((field): Column<Value> => {
        const { steps, path, types } = field;
        const [type = 'null'] = types;
        const tag = types.length > 1 ? `${type} +${types.length - 1}` : type;
        const isNamed = canBeNamed(steps);
        const key = sort.find((one) => one.path === path);
        const column: Column<Value> = {
          id: path,
          title: path,
          detail: (
            <span title={types.join(', ')}>
              <TypeTag type={tag} />
            </span>
          ),
          width: widthOf(field, tag),
          isNumber: NUMBERS.has(type),
          isHidden: steps.length > 1,
          render: (row) => <Cell value={valueAt(row, steps)} usual={type} />,
          ...(isNamed ? { sort: key && (key.isDown ? 'down' : 'up'), onSort: (adds: boolean) => sortBy(path, adds) } : {}),
        };
        if (path === '_id') {
          return {
            ...column,
            render: (row) => (
              <Link to={['data', collection, 'documents', writeId(idOf(row))]} keepsView tabIndex={-1}>
                <ValueText value={idOf(row)} />
              </Link>
            ),
          };
        }
        if (!mayWrite) return column;
        const written = typeToWrite(field);
        return {
          ...column,
          canEdit: (row) => {
            const value = valueAt(row, steps);
            return value && value.type !== 'null' ? fitsCell(value) : written !== undefined;
          },
          edit: (row, close) => (
            <CellField row={row} steps={steps} written={written ?? 'string'} label={path} save={saveCell} close={close} />
          ),
        };
      }),
    [fields, sort, collection, mayWrite],
  );
}

/** A value, with its type where most documents have another one. */
function Cell({ value, usual }: { value: Value | undefined; usual: ValueType }) {
  return (
    <>
      <FileOfValue value={value} isInGrid />
      <ValueText value={value} />
      {value && value.type !== usual && value.type !== 'null' && (
        <span className={styles.odd}>
          <TypeTag type={value.type} />
        </span>
      )}
    </>
  );
}

interface CellFieldProps {
  row: Value;
  steps: readonly string[];
  /** The type of what is written where nothing is. */
  written: Scalar['type'];
  label: string;
  save: (edit: Edit) => Promise<void>;
  close: () => void;
}

function CellField({ row, steps, written, label, save, close }: CellFieldProps) {
  // The row may be read anew while somebody types; what counts is what he has seen.
  const [seen] = useState(row);
  const present = valueAt(seen, steps);
  const value = present && 'text' in present && present.type !== 'null' ? present : { type: written, text: '' };
  return (
    <ScalarField
      label={label}
      value={value}
      onDone={(next) => {
        if (next) void save({ seen, change: (document) => changePlace(document, steps, next) });
        close();
      }}
    />
  );
}
