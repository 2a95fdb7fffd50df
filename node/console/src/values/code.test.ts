import { afterEach, expect, test, vi } from 'vitest';
import { filterFromText, fromText, storedFilterFromText } from './parse';
import { toLine } from './text';
import { encode } from './value';

afterEach(() => vi.useRealTimers());

const date = (iso: string) => `{"$date":"${iso}"}`;
const POINT = '{"type":"Point","coordinates":[120.5,30]}';
const PATTERN = '{"$regularExpression":{"pattern":"^a[/]","options":"i"}}';
/** JSON without spaces. */
const compact = (text: string) => text.replaceAll(' ', '');

test.each([
  [`{ title: 'x', 标题: "茶", 7: \`y\`, a.b: [1, 2,], /* c */ } // d`, '{"title":"x","标题":"茶","7":"y","a.b":[1,2]}'],
  [String.raw`'it\'s\n\u4e2d\x41\u{1F600}\\//'`, String.raw`"it's\n中A😀\\//"`],
  ['[.5, +5, 5., 0x10, 1_000, -0x1, 1e3, 9007199254740993]', '[0.5,5,5.0,16,1000,-1,1000.0,9007199254740993]'],
  ['[-Infinity, NaN]', '[{"$numberDouble":"-Infinity"},{"$numberDouble":"NaN"}]'],
  ["new Date('2026-12-19T08:00:00+08:00')", date('2026-12-19T00:00:00.000Z')],
  ["ISODate('2026-12-19T08:00:00')", date('2026-12-19T08:00:00.000Z')],
  ['new Date(Date.UTC(2026, 0, 2))', date('2026-01-02T00:00:00.000Z')],
  ['new Date(2026, 0, 2)', date(new Date(2026, 0, 2).toISOString())],
  ['new Date()', date('2027-01-10T00:00:00.000Z')],
  ['new Date(Date.now()-(3 + 4) * 48*3600 * 1000 / 2)', date('2027-01-03T00:00:00.000Z')],
  [
    '[db.serverDate(), db.serverDate({ offset: -60 * 1000 })]',
    '[{"$tcb_server_date":{"offset":0}},{"$tcb_server_date":{"offset":-60000}}]',
  ],
  ['/^a[/]/i', PATTERN],
  ["db.RegExp({ regexp: '^a[/]', options: 'i' })", PATTERN],
  ["new RegExp('^a[/]', 'i')", PATTERN],
  ['new db.Geo.Point(120.5, 30)', POINT],
  [`db.Geo.Point(${POINT})`, POINT],
  ['db.Geo.LineString([db.Geo.Point(1, 2), db.Geo.Point(3, 4)])', '{"type":"LineString","coordinates":[[1,2],[3,4]]}'],
  ["[NumberLong('5'), ObjectId('0123456789abcdef01234567')]", '[{"$numberLong":"5"},{"$oid":"0123456789abcdef01234567"}]'],
])('the value %s', (code, json) => {
  vi.useFakeTimers({ now: Date.UTC(2027, 0, 10) });
  expect(compact(toLine(fromText(code)))).toBe(json);
  expect(fromText(json)).toEqual(fromText(code));
});

test.each([
  ['{ a: _.gt(15) }', '{"a":{"$gt":15}}'],
  ['a: db.command.neq(1), b: 2', '{"a":{"$ne":1},"b":2}'],
  ['{ a: _.gt(1).and(_.lt(5)) }', '{"a":{"$gt":1,"$lt":5}}'],
  ['{ a: _.gte(1).lte(5) }', '{"a":{"$gte":1,"$lte":5}}'],
  ['{ a: _.neq(1).neq(2) }', '{"$and":[{"a":{"$ne":1}},{"a":{"$ne":2}}]}'],
  ['{ a: _.lt(1).or(_.gt(5)), b: 1 }', '{"$or":[{"a":{"$lt":1}},{"a":{"$gt":5}}],"b":1}'],
  ['{ a: _.or(1, 2), b: _.or(3, 4) }', '{"$and":[{"$or":[{"a":1},{"a":2}]},{"$or":[{"b":3},{"b":4}]}]}'],
  [
    '_.or([{ a: _.in([1, 2]) }, { b: _.exists(false) }]).and({ c: 1 })',
    '{"$or":[{"a":{"$in":[1,2]}},{"b":{"$exists":false}}],"c":1}',
  ],
  ['{ $or: [{ a: _.size(2) }], b: { $not: _.mod(2, 0) } }', '{"$or":[{"a":{"$size":2}}],"b":{"$not":{"$mod":[2,0]}}}'],
  ['{ a: { b: _.gt(1), c: 2 }, d: { e: 1 } }', '{"a.b":{"$gt":1},"a.c":2,"d":{"e":1}}'],
  [
    '{ a: _.elemMatch({ n: _.gt(1) }), b: _.elemMatch(_.gt(1).lt(3)) }',
    '{"a":{"$elemMatch":{"n":{"$gt":1}}},"b":{"$elemMatch":{"$gt":1,"$lt":3}}}',
  ],
  ['{ a: _.all([_.elemMatch({ n: 1 })]) }', '{"a":{"$all":[{"$elemMatch":{"n":1}}]}}'],
  ['{ a: _.not(_.or(1, 2)), b: _.not(3) }', '{"$nor":[{"$or":[{"a":1},{"a":2}]}],"b":{"$not":{"$eq":3}}}'],
  [
    '{ a: _.geoNear({ geometry: db.Geo.Point(120.5, 30), maxDistance: 9 }) }',
    `{"a":{"$nearSphere":{"$geometry":${POINT},"$maxDistance":9}}}`,
  ],
  ["_.text('tea')", '{"$text":{"$search":"tea"}}'],
  ['price > 15', '{"price":{"$gt":15}}'],
  ['价格>=1&&价格<5', '{"价格":{"$gte":1,"$lt":5}}'],
  ["a.b = 'x' && (c !== null || 'd-e' === true)", '{"a.b":"x","$or":[{"c":{"$ne":null}},{"d-e":true}]}'],
  ['a == 1 || b == 2 && c == 3', '{"$or":[{"a":1},{"b":2,"c":3}]}'],
])('the filter %s', (code, json) => {
  expect(compact(toLine(filterFromText(code)))).toBe(json);
});

test.each([
  ['{ a: b }', 'variable', 5],
  ['{ a: undefined }', 'variable', 5],
  [`{ a: \`$\{b}\` }`, 'variable', 5],
  ['{ a: alert(1) }', 'call', 5],
  ['{ a: _.constructor(1) }', 'call', 5],
  ['{ a: _.inc(1) }', 'call', 5],
  ['{ a: new Date().getTime() }', 'call', 16],
  ['{ a: _.gt() }', 'arguments', 5],
  ['_.or([])', 'arguments', 0],
  ['{ a: _.gt(1 }', 'commaCall', 12],
  ['{ a: _.gt(_.lt(1)) }', 'command', 10],
  ['_.gt(15)', 'field', 0],
  ['_.or(1, 2)', 'field', 0],
  ['{ a: 1, a: 2 }', 'duplicate', 8],
  ['{ a：1 }', 'fullWidth', 3],
  ['{ a: 2026-12-19 }', 'number', 5],
  ["{ a: '\\d' }", 'string', 5],
  ["{ a: new Date('soon') }", 'date', 5],
  ['{ a: db.Geo.Point(30, 120) }', 'position', 5],
  ['{ a: { $binary: null } }', 'type', 0],
  ['a > 1 b', 'rest', 6],
  ['[1]', 'filter', 0],
])('%s is refused', (code, problem, at) => {
  expect(() => filterFromText(code)).toThrow(`${problem} at ${at}`);
});

test('a document has no commands, and a saved filter has no server date', () => {
  expect(() => fromText('{ a: [_.gt(1)] }')).toThrow('command at 6');
  expect(() => storedFilterFromText('{ a: _.gt(db.serverDate()) }')).toThrow('serverDate');
});

test('nesting and chains are limited', () => {
  for (const code of ['('.repeat(1e4), '_.not('.repeat(1e4), `new Date(${'('.repeat(1e4)}`, `_.gt(1)${'.gt(1)'.repeat(1e4)}`]) {
    expect(() => filterFromText(code)).toThrow('depth');
  }
});

test('__proto__ is an ordinary field', () => {
  expect(JSON.stringify(encode(filterFromText('{ __proto__: _.eq(true) }')))).toBe('{"__proto__":{"$eq":true}}');
});
