import { describe, expect, test } from 'vitest';
import { encode, type Value } from '@/values/value';
import { NoDocument } from '../documentText';
import { CellError, guessType } from './cells';
import { CsvSplitter, delimiterOf } from './csvSplitter';
import { LineSplitter, ObjectSplitter, ROW_CHARS_MAX, RowTooLong, type Splitter } from './pieces';
import { type Row, readRows } from './rows';
import { look } from './source';

/** What comes out when a text comes in pieces of this length. */
function cut<T>(splitter: Splitter<T>, text: string, length: number): T[] {
  const found: T[] = [];
  for (let at = 0; at < text.length; at += length) found.push(...splitter.push(text.slice(at, at + length)));
  return [...found, ...splitter.end()];
}

// However the pieces fall, the rows are the same.
describe.each([1, 2, 3, 7, 1_000])('pieces of %i characters', (length) => {
  test('lines', () => {
    expect(cut(new LineSplitter(), '{"a":1}\r\n\n {"b":2}', length)).toEqual(['{"a":1}', '{"b":2}']);
  });

  test('objects in an array', () => {
    const objects = ['{"a": "}\\"{\\\\"}', '{"b": [{"c": []}]}'];
    expect(cut(new ObjectSplitter(), ` [\n ${objects.join(' ,\n')}\n]\n`, length)).toEqual(objects);
  });

  test('objects after each other, and what is none', () => {
    expect(cut(new ObjectSplitter(), '{"a": 1}\n{\n"b": 2}\nrest', length)).toEqual(['{"a": 1}', '{\n"b": 2}', 'rest']);
  });

  test('records', () => {
    const text = 'a,"b ""x"", c",\r\n\r\n"two\nlines",it"s,""\n,,\nlast';
    expect(cut(new CsvSplitter(','), text, length)).toEqual([
      ['a', 'b "x", c', ''],
      ['two\nlines', 'it"s', ''],
      ['', '', ''],
      ['last'],
    ]);
  });
});

test('a row without an end stops the import', () => {
  const much = 'x'.repeat(ROW_CHARS_MAX);
  expect(() => cut(new CsvSplitter(','), `"${much}${much}`, much.length)).toThrow(RowTooLong);
  expect(() => cut(new ObjectSplitter(), `{"${much}`, much.length)).toThrow(RowTooLong);
});

test('columns have the type that fits all cells', () => {
  expect(guessType(['1', '', '-2.5'])).toBe('number');
  expect(guessType(['01234', '12345'])).toBe('string');
  expect(guessType(['0.30000000000000004', '1.2345678901234568e-5'])).toBe('number');
  expect(guessType(['0.12345678901234567891'])).toBe('string');
  expect(guessType(['true', 'false'])).toBe('bool');
  expect(guessType(['2026-12-19', '2026-12-19T08:00:00Z'])).toBe('date');
  expect(guessType(['[1]', '{"a": 1}'])).toBe('json');
  expect(guessType(['', ''])).toBe('string');
  expect([delimiterOf('a;"b,c,d";e'), delimiterOf('a\tb'), delimiterOf('a')]).toEqual([';', '\t', ',']);
});

async function rowsOf(file: File): Promise<Row[]> {
  const found: Row[] = [];
  for await (const rows of readRows(await look(file))) found.push(...rows);
  return found;
}
const documents = (rows: readonly Row[]) => rows.map(({ document }) => document && encode(document as Value));

describe('files', () => {
  test('JSON lines with a row that is none', async () => {
    const rows = await rowsOf(new File(['{"a": 1}\n[2]\n{"a": }\n{"a": 4.0}\n'], 'a.jsonl'));
    expect(documents(rows)).toEqual([{ a: { $numberInt: '1' } }, undefined, undefined, { a: { $numberDouble: '4.0' } }]);
    expect(rows[1]).toMatchObject({ number: 2, text: '[2]', problem: expect.any(NoDocument) });
  });

  test('CSV with paths and types', async () => {
    const text = 'name,address.city,zip,n,\nann,杭州,01234,5,x\nbob,,1,many,y\n';
    const rows = await rowsOf(new File([text], 'a.csv'));
    expect(documents(rows)).toEqual([
      { name: 'ann', address: { city: '杭州' }, zip: '01234', n: '5' },
      { name: 'bob', zip: '1', n: 'many' },
    ]);
    const source = await look(new File([text], 'a.csv'));
    const typed = source.kind === 'csv' && {
      ...source,
      columns: source.columns.map((column) => (column.name === 'n' ? { ...column, type: 'number' as const } : column)),
    };
    const found: Row[] = [];
    for await (const some of readRows(typed || source)) found.push(...some);
    expect(found[1]).toMatchObject({ number: 2, text: 'bob,,1,many,y', problem: expect.any(CellError) });
  });

  test('a spreadsheet from China, and one that is compressed', async () => {
    // "名,1" in GB 18030.
    const chinese = new Uint8Array([0xc3, 0xfb, 0x2c, 0x6e, 0x0a, 0xc3, 0xfb, 0x2c, 0x31, 0x0a]);
    expect(documents(await rowsOf(new File([chinese], 'a.csv')))).toEqual([{ 名: '名', n: { $numberInt: '1' } }]);
    const packed = new Blob(['[{"a": true}]']).stream().pipeThrough(new CompressionStream('gzip'));
    const file = new File([await new Response(packed).arrayBuffer()], 'a.json.gz');
    expect(documents(await rowsOf(file))).toEqual([{ a: true }]);
  });

  test('an empty file has no rows', async () => {
    expect(await rowsOf(new File([''], 'a.csv'))).toEqual([]);
  });
});
