// Files as people bring them, with the documents that an import must store or the cause for which it must refuse them.
import { strToU8, zipSync } from 'fflate';

export interface ImportCase {
  name: string;
  content: string | Buffer;
  /** Options by their flags. `true` is a flag without a value. */
  flags?: Record<string, string | true>;
  /** In canonical Extended JSON, without generated ids. */
  documents?: object[];
  refusal?: string;
  note?: string;
}

const int = (value: number): object => ({ $numberInt: String(value) });
const double = (value: number): object => ({ $numberDouble: String(value) });
const date = (text: string): object => ({ $date: { $numberLong: String(Date.parse(text)) } });

const guests = [
  { 姓名: '王芳', 手机: '13900000011', 城市: '南京' },
  { 姓名: '刘洋', 手机: '13900000012', 城市: '西安' },
];
const guestRows = [Object.keys(guests[0] ?? {}), ...guests.map((guest) => Object.values(guest))];
const guestTable = (separator: string): string => guestRows.map((row) => `${row.join(separator)}\r\n`).join('');

/** Node.js can only decode GB 18030, so each character is looked up among the two-byte codes. */
function gbk(text: string): Buffer {
  const decoder = new TextDecoder('gb18030');
  const codes = new Map<string, number[]>();
  for (let lead = 0xb0; lead <= 0xf7; lead += 1)
    for (let trail = 0xa1; trail <= 0xfe; trail += 1) codes.set(decoder.decode(Uint8Array.of(lead, trail)), [lead, trail]);
  return Buffer.from([...text].flatMap((character) => codes.get(character) ?? [character.charCodeAt(0)]));
}

function workbook(rows: string[][]): Buffer {
  const office = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';
  const link = (type: string, target: string): Uint8Array =>
    strToU8(`<Relationships><Relationship Id="rId1" Type="${office}/${type}" Target="${target}"/></Relationships>`);
  const cell = (text: string, name: string): string => `<c r="${name}" t="inlineStr"><is><t>${text}</t></is></c>`;
  const row = (cells: string[], at: number): string =>
    `<row r="${at + 1}">${cells.map((text, column) => cell(text, `${'ABC'[column]}${at + 1}`)).join('')}</row>`;
  return Buffer.from(
    zipSync({
      '[Content_Types].xml': strToU8('<Types/>'),
      '_rels/.rels': link('officeDocument', 'xl/workbook.xml'),
      'xl/workbook.xml': strToU8(
        `<workbook xmlns:r="${office}"><sheets><sheet name="S" sheetId="1" r:id="rId1"/></sheets></workbook>`,
      ),
      'xl/_rels/workbook.xml.rels': link('worksheet', 'worksheets/sheet1.xml'),
      'xl/worksheets/sheet1.xml': strToU8(`<worksheet><sheetData>${rows.map(row).join('')}</sheetData></worksheet>`),
    }),
  );
}

const ID = '66aa00000000000000000001';
const AT = '2025-06-01T02:00:00.250Z';
const parseRow = JSON.stringify({
  objectId: ID,
  createdAt: AT,
  updatedAt: AT,
  due: { __type: 'Date', iso: AT },
  place: { __type: 'GeoPoint', latitude: 32.06, longitude: 118.79 },
  owner: { __type: 'Pointer', className: '_User', objectId: 'u1' },
});
const parseDocument = {
  _id: ID,
  createdAt: date(AT),
  updatedAt: date(AT),
  due: date(AT),
  place: { type: 'Point', coordinates: [double(118.79), double(32.06)] },
  owner: 'u1',
};
const codes = { card: '880202198811110023', tel: '+8613900000011', order: '7'.repeat(29), lot: '34E567', area: '021000' };
const days = ['2025-06-01', '2025/6/1', '2025年6月1日', '2025-06-01 00:00:00', '2025-06-01T01:00:00+0900'];

export const CASES: ImportCase[] = [
  { name: 'title.csv', content: `来宾名单,,\r\n${guestTable(',')}`, documents: guests, note: 'line 2' },
  { name: 'blank-rows.csv', content: `${guestTable(',')},,\r\n,,\r\n`, documents: guests },
  { name: 'semicolons.csv', content: guestTable(';'), documents: guests },
  { name: 'tabs.tsv', content: guestTable('\t'), documents: guests },
  { name: 'gbk.csv', content: gbk(guestTable(',')), documents: guests, note: 'gb18030' },
  {
    name: 'gbk-header.csv',
    content: gbk('货号,数量,邮编\nB7,2,021000\n'),
    documents: [{ 货号: 'B7', 数量: '2', 邮编: '021000' }],
  },
  { name: 'gbk-or-utf8.csv', content: gbk('note\n谢谢\n'), refusal: '"谢谢" if it is gb18030' },
  { name: 'unicode.txt', content: Buffer.from(`\ufeff${guestTable('\t')}`, 'utf16le'), documents: guests },
  { name: 'guests.xlsx', content: workbook(guestRows), documents: guests },
  { name: 'dots.csv', content: 'No.,Net (excl. VAT)\n4,9\n', documents: [{ 'No.': '4', 'Net (excl. VAT)': '9' }] },
  { name: 'empty.csv', content: '_id,memo,alias\nk,"",\n', documents: [{ _id: 'k', memo: '' }] },
  { name: 'repeated.csv', content: 'who,tel,tel\nBo,1,2\n', refusal: 'both named "tel"' },
  { name: 'open-quote.csv', content: 'n,item\n1,"15 inch\n2,cable\n', refusal: 'opens on line 2' },
  {
    name: 'codes.csv',
    content: `${Object.keys(codes).join()}\n${Object.values(codes).join()}\n`,
    flags: { 'infer-types': true },
    documents: [codes],
  },
  {
    name: 'booleans.csv',
    content: 'sent\nTRUE\nFALSE\n',
    flags: { 'infer-types': true },
    documents: [{ sent: true }, { sent: false }],
  },
  { name: 'path.csv', content: 'box.n,b\n7,x\n', flags: { types: 'box.n:int' }, documents: [{ box: { n: int(7) }, b: 'x' }] },
  { name: 'no-column.csv', content: 'a,Since\n1,2025-06-01\n', flags: { types: 'since:date' }, refusal: 'no such column' },
  {
    name: 'days.csv',
    content: `day\n${days.join('\n')}\n`,
    flags: { types: 'day:date', timezone: 'Asia/Shanghai' },
    documents: days.map(() => ({ day: date('2025-05-31T16:00:00Z') })),
  },
  { name: 'doubles.jsonl', content: '{"x":115.05615130591927}\n', documents: [{ x: double(115.05615130591927) }] },
  {
    name: 'indented.json',
    content: '{\n  "_id": "p",\n  "list": [\n    {"n": 1}\n  ]\n}\n{\n  "_id": "q"\n}\n',
    documents: [{ _id: 'p', list: [{ n: int(1) }] }, { _id: 'q' }],
  },
  { name: 'offset.json', content: '{"at":{"$date":"2025-06-01T10:00:00.250+0800"}}\n', documents: [{ at: date(AT) }] },
  {
    name: 'object-id.json',
    content: `{"_id":{"$oid":"${ID}"}}\n`,
    documents: [{ _id: { $oid: ID } }],
    note: '--convert object-id',
  },
  { name: 'parse.json', content: `{"results":[${parseRow}]}`, documents: [parseDocument] },
  {
    name: 'Task.0.jsonl',
    content: `#filetype:JSON-streaming {"type":"Class","class":"Task"}\n${parseRow}\n`,
    documents: [parseDocument],
  },
  {
    name: 'db_init.json',
    content: JSON.stringify({ cups: { data: [{ _id: 'c1' }, { _id: 'c2' }] } }, null, 2),
    documents: [{ _id: 'c1' }, { _id: 'c2' }],
  },
];
