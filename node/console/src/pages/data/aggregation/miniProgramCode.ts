// A pipeline as calls of `wx.cloud`, which has one method for each stage and takes no raw pipeline.
import { literal, rawCode } from '@/api/copyAs/sdk';
import type { BsonDocument } from '@/api/types';
import { decode, type Value } from '@/values/value';

type Field = readonly [name: string, value: Value];

/** The stages that have a method in `client/js/src/database/aggregate.ts`. */
const METHODS: ReadonlySet<string> = new Set(
  'addFields bucket bucketAuto count facet geoNear graphLookup group limit lookup match project redact replaceRoot sample skip sort sortByCount unwind'.split(
    ' ',
  ),
);

const object = (fields: Field[]): Value => ({ type: 'object', fields });

/** `wx.cloud` matches a nested object field by field; `$eq` keeps the comparison of the whole object. */
function exactFilter(filter: Value): Value {
  if (filter.type !== 'object') return filter;
  return object(
    filter.fields.map(([name, value]): Field => {
      if (/^\$(and|or|nor)$/.test(name) && value.type === 'array')
        return [name, { ...value, items: value.items.map(exactFilter) }];
      const isWhole = !name.startsWith('$') && value.type === 'object' && !value.fields.some(([inner]) => inner.startsWith('$'));
      return [name, isWhole ? object([['$eq', value]]) : value];
    }),
  );
}

/** The method and argument that have the effect of a stage. */
function callOf([operator, value]: Field): Field {
  switch (operator) {
    case '$match':
      return ['match', exactFilter(value)];
    case '$set':
      return ['addFields', value];
    case '$replaceWith':
      return ['replaceRoot', object([['newRoot', value]])];
    case '$unset': {
      const names = value.type === 'array' ? value.items : [value];
      return ['project', object(names.map((name): Field => ['text' in name ? name.text : '', decode(0)]))];
    }
    default:
      return [operator.slice(1), value];
  }
}

/** The code, or the first stage that `wx.cloud` has no method for. */
export function miniProgramCode(
  collection: string,
  pipeline: readonly BsonDocument[],
): { code: string } | { unsupported: string } {
  const calls = pipeline.map(decode).flatMap((stage) => (stage.type === 'object' ? stage.fields.map(callOf) : []));
  const missing = calls.find(([method]) => !METHODS.has(method));
  if (missing) return { unsupported: `$${missing[0]}` };
  const lines = [
    `wx.cloud.database().collection(${literal(collection)}).aggregate()`,
    ...calls.map(([method, value]) => `  .${method}(${rawCode(value)})`),
    '  .end()',
    '  .then(({ list }) => console.log(list), console.error);',
  ];
  return { code: lines.join('\n') };
}
