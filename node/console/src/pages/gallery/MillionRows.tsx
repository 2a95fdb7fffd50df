import { useMemo, useState } from 'react';
import { pause } from '@/api/pause';
import { Space, Toolbar } from '@/app/Page';
import { TypeTag } from '@/ui/Badge';
import { useFormat } from '@/ui/format';
import { ColumnsButton } from '@/ui/grid/ColumnsButton';
import { type Column, useColumnLayout } from '@/ui/grid/columns';
import { DataGrid } from '@/ui/grid/DataGrid';
import { usePagedRows } from '@/ui/grid/pagedRows';
import { NOTHING, selectedCount } from '@/ui/grid/selection';
import { ValueText } from '@/ui/ValueText';
import { at, decode, type Value } from '@/values/value';

const COUNT = 1_000_000;
const FIELDS = ['_id', 'title', 'priority', 'price', 'done', 'due', 'tags', 'owner', 'city', 'visits', 'note', 'score'];

const document = (index: number): Value =>
  decode({
    _id: `d${index}`,
    title: `Task ${index}`,
    priority: { $numberInt: String(index % 5) },
    price: { $numberDouble: String(index / 8) },
    done: index % 3 === 0,
    due: { $date: { $numberLong: String(1_766_131_200_000 + index * 1000) } },
    tags: ['cloud', `t${index % 9}`],
    owner: index % 4 ? 'ann' : null,
    city: '杭州',
    visits: { $numberLong: String(index * 7) },
    note: 'x'.repeat(index % 60),
    score: { $numberInt: String(index % 100) },
  });

export function MillionRows() {
  const format = useFormat();
  const [selection, setSelection] = useState(NOTHING);
  const rows = usePagedRows('gallery', COUNT, async ({ skip, limit, after }) => {
    await pause(30);
    const first = Number(after ?? 0) + skip;
    return { rows: Array.from({ length: limit }, (_, row) => document(first + row)), next: String(first + limit) };
  });
  const columns = useMemo(
    () =>
      FIELDS.map(
        (name): Column<Value> => ({
          id: name,
          title: name,
          detail: <TypeTag type={at(document(1), name)?.type ?? ''} />,
          width: name === 'title' ? 220 : 150,
          render: (row) => <ValueText value={at(row, name)} />,
          ...(name === 'title'
            ? {
                edit: (_, close) => (
                  <input
                    aria-label={name}
                    onBlur={close}
                    onKeyDown={(event) => event.key === 'Escape' && close()}
                    ref={(input) => input?.focus()}
                  />
                ),
              }
            : {}),
        }),
      ),
    [],
  );
  const layout = useColumnLayout('gallery', columns);
  return (
    <>
      <Toolbar>
        <span>{format.number(selectedCount(selection, COUNT))} selected</span>
        <Space />
        <ColumnsButton layout={layout} />
      </Toolbar>
      <DataGrid
        label="A million rows"
        rows={rows}
        rowKey={(row) => JSON.stringify(at(row, '_id'))}
        layout={layout}
        selection={selection}
        onSelect={setSelection}
      />
    </>
  );
}
