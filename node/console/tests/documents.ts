// Made-up collections with a million documents, made as they are asked for.
import type { BsonDocument, Request, Response } from '../src/api/types.ts';
import type { Answers } from './fake.ts';

export const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb';
export const MILLION = 1_000_000;

const int = (value: number) => ({ $numberInt: String(value) });
const long = (value: number) => ({ $numberLong: String(value) });
const double = (value: number) => ({ $numberDouble: Number.isInteger(value) ? `${value}.0` : String(value) });

const TITLES = ['Water the plants', '整理旅行照片', 'Call the bank', HOSTILE, 'Return the books', '预约牙医', 'Plan the trip'];
const CITIES = ['杭州', '上海', 'Berlin', 'São Paulo'];

/** Document number `at`; the `_id`s are in the order of the numbers. */
export function todo(at: number): BsonDocument {
  return {
    _id: at.toString(16).padStart(8, '0'),
    title: TITLES[at % TITLES.length],
    done: at % 3 === 0,
    priority: at % 11 === 5 ? 'high' : int(at % 5),
    price: double((at % 40) / 8),
    due: at % 4 === 1 ? null : { $date: long(1_766_131_200_000 + at * 86_400_000) },
    tags: ['home', 'weekend'].slice(at % 2),
    address: { city: CITIES[at % CITIES.length], zip: '310000' },
    visits: long(at * 7),
    ...(at % 5 === 2 ? { note: 'two\nlines' } : {}),
  };
}

const collection = (name: string, count: number, size: number, mode: string, indexes: number) => ({
  name,
  count: long(count),
  size: long(size),
  indexSizeEstimate: long(indexes * 3_400_000),
  createdAt: { $date: long(1_765_000_000_000) },
  indexes: Array.from({ length: indexes }, (_, at) => ({ name: `index_${at}` })),
  access: { mode },
});

const collections = [
  collection('todos', MILLION, 268_000_000, 'READONLY', 3),
  collection('orders', 48_210, 61_000_000, 'PRIVATE', 2),
  collection('products', 812, 930_000, 'ADMINWRITE', 1),
  collection('messages', 3_204_118, 1_120_000_000, 'CUSTOM', 4),
  collection(HOSTILE, 0, 0, 'ADMINONLY', 0),
];

function find({ sort, skip = 0, limit = 1_000, after }: NonNullable<Request['find']>): BsonDocument[] {
  const first = (after ? Number(after) + 1 : 0) + skip;
  const isDown = sort?._id === -1 || JSON.stringify(sort ?? {}).includes('-1');
  const rows = Array.from({ length: Math.min(limit, 1_000) }, (_, at) => (isDown ? MILLION - 1 - first - at : first + at));
  return rows.filter((row) => row >= 0 && row < MILLION).map(todo);
}

function answer(request: Request): Partial<Response> {
  if (request.listCollections) return { described: { documents: collections } };
  if (request.count) return { counted: { count: MILLION } };
  if (request.find) {
    const id = request.find.filter?._id as string | { $in?: string[] } | undefined;
    const named = typeof id === 'string' ? [id] : id?.$in;
    if (named) return { found: { documents: named.map((one) => todo(Number.parseInt(one, 16))), next: '' } };
    const isEmpty = request.find.collection === HOSTILE;
    const documents = isEmpty ? [] : find(request.find);
    const last = Number.parseInt(String(documents.at(-1)?._id), 16);
    return { found: { documents, next: request.find.sort || !(last < MILLION - 1) ? '' : String(last) } };
  }
  if (request.openSession) return { sessionOpened: { session: 5, window: 1_024 } };
  if (request.insert) {
    return { inserted: { ids: (request.insert.documents ?? []).map((document, at) => ({ '': document._id ?? `new${at}` })) } };
  }
  if (request.update) {
    const { _id } = request.update.filter as { _id: string };
    const changes = request.update.replace ? request.update.update : (request.update.update as { $set?: object }).$set;
    return { updated: { matched: 1, modified: 1, document: { ...todo(Number.parseInt(_id, 16)), ...changes } } };
  }
  if (request.remove) return { removed: { removed: 1 } };
  return { done: {} };
}

/** Answers of the database; `override` may answer first. */
export function documentAnswers(override: (request: Request) => Partial<Response> | undefined = () => undefined): Answers {
  return { 'Data/Execute': (request) => ({ id: 0, leader: '', ...(override(request) ?? answer(request)) }) };
}
