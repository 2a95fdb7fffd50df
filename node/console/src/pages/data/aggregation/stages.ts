// The stages of a pipeline while somebody works on them.
import type { BsonDocument } from '@/api/types';
import { JsonError, makeObject } from '@/values/json';
import { filterFromText, fromText } from '@/values/parse';
import { toText } from '@/values/text';
import { encode, type Value } from '@/values/value';

export interface Stage {
  /** Of this page only, so that editors stay with their stages. */
  id: number;
  /** Such as `$match`. */
  operator: string;
  /** What stands behind the operator, as it was typed. */
  text: string;
  isOff: boolean;
}

/** What a new stage of each kind begins with. */
export const TEMPLATES: Readonly<Record<string, string>> = {
  $match: '{ "status": "open" }',
  $project: '{ "title": 1 }',
  $group: '{\n  "_id": "$status",\n  "count": { "$sum": 1 }\n}',
  $sort: '{ "count": -1 }',
  $limit: '10',
  $skip: '10',
  $unwind: '"$tags"',
  $lookup: '{\n  "from": "users",\n  "localField": "_openid",\n  "foreignField": "_openid",\n  "as": "users"\n}',
  $addFields: '{ "total": { "$multiply": ["$price", "$count"] } }',
  $set: '{ "seen": true }',
  $unset: '"secret"',
  $count: '"count"',
  $sortByCount: '"$status"',
  $bucket: '{\n  "groupBy": "$price",\n  "boundaries": [0, 10, 100],\n  "default": "more"\n}',
  $bucketAuto: '{ "groupBy": "$price", "buckets": 5 }',
  $setWindowFields: '{\n  "partitionBy": "$status",\n  "sortBy": { "price": -1 },\n  "output": { "rank": { "$rank": {} } }\n}',
  $facet: '{\n  "count": [{ "$count": "n" }],\n  "first": [{ "$limit": 5 }]\n}',
  $sample: '{ "size": 10 }',
  $replaceRoot: '{ "newRoot": "$address" }',
  $replaceWith: '"$address"',
  $redact: '{ "$cond": ["$isPublic", "$$KEEP", "$$PRUNE"] }',
  $graphLookup:
    '{\n  "from": "people",\n  "startWith": "$boss",\n  "connectFromField": "boss",\n  "connectToField": "_id",\n  "as": "bosses"\n}',
  $unionWith: '{ "coll": "archive", "pipeline": [] }',
  $geoNear:
    '{\n  "near": { "type": "Point", "coordinates": [120.15, 30.28] },\n  "distanceField": "metres",\n  "spherical": true\n}',
};

/** Each has a preview, and so a request of its own. */
export const STAGES_MAX = 50;

let lastId = 0;

export function makeStage(operator: string, text = TEMPLATES[operator] ?? '{}', isOff = false): Stage {
  lastId += 1;
  return { id: lastId, operator, text, isOff };
}

/** The stage for the database, or what is wrong with its text. */
export function stageOf({ operator, text }: Stage): BsonDocument | JsonError {
  try {
    return makeObject([[operator, encode(parserOf(operator)(text))]]);
  } catch (error) {
    if (error instanceof JsonError) return error;
    throw error;
  }
}

/** The stages that are on; undefined when one of them cannot be read. */
export function pipelineOf(stages: readonly Stage[]): BsonDocument[] | undefined {
  const documents = stages.filter(({ isOff }) => !isOff).map(stageOf);
  return documents.some((document) => document instanceof JsonError) ? undefined : (documents as BsonDocument[]);
}

/** All of it as a text that other tools take too. */
export function textOf(stages: readonly Stage[]): string {
  const items = stages
    .filter(({ isOff }) => !isOff)
    .map((stage): Value => ({ type: 'object', fields: [[stage.operator, parserOf(stage.operator)(stage.text)]] }));
  return toText({ type: 'array', items });
}

/** The stages of such a text; undefined when it is no pipeline, or too long a one. */
export function stagesOfText(text: string): Stage[] | undefined {
  try {
    const value = fromText(text);
    if (value.type !== 'array' || value.items.length > STAGES_MAX) return undefined;
    const stages = value.items.map((item) => {
      const [field, ...others] = item.type === 'object' ? item.fields : [];
      return field?.[0].startsWith('$') && !others.length ? makeStage(field[0], toText(field[1])) : undefined;
    });
    return stages.every((stage) => stage !== undefined) ? stages : undefined;
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/** Stages as the address has them: `[["$match","{}"],["$limit","5",1]]`, where 1 says that a stage is off. */
export function writeStages(stages: readonly Stage[]): string {
  if (!stages.length) return '';
  return JSON.stringify(stages.map(({ operator, text, isOff }) => (isOff ? [operator, text, 1] : [operator, text])));
}

/** Reads that; what is no stage is left out, as links may come from anywhere. */
export function readStages(written: string): Stage[] {
  try {
    const items: unknown = JSON.parse(written || '[]');
    return (Array.isArray(items) ? items : []).slice(0, STAGES_MAX).flatMap((item: unknown) => {
      const [operator, text, off] = Array.isArray(item) ? (item as unknown[]) : [];
      const isStage = typeof operator === 'string' && operator.startsWith('$') && typeof text === 'string';
      return isStage ? [makeStage(operator, text, off === 1)] : [];
    });
  } catch {
    return [];
  }
}

/** The parser for the text of a stage; only `$match` takes query commands. */
export function parserOf(operator: string): (text: string) => Value {
  return operator === '$match' ? filterFromText : fromText;
}
