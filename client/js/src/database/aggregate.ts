// Aggregation pipelines. As in the native API, each stage method adds to the pipeline and returns it.

import { api } from '../api';
import { invalid } from '../errors';
import type { Members } from '../objects';
import { type Collection, PAGE_DOCUMENTS } from './collection';
import { encodeExpression, encodeFilter } from './encode';
import { isDocument, parse } from './values';

const STAGES = [
  'addFields', 'bucket', 'bucketAuto', 'count', 'facet', 'geoNear', 'graphLookup', 'group', 'limit', 'lookup', 'match',
  'project', 'redact', 'replaceRoot', 'sample', 'skip', 'sort', 'sortByCount', 'unwind',
] as const;

type StageName = (typeof STAGES)[number];
type Pipeline = { [Name in StageName]: (value: unknown) => Pipeline } & Pick<DB.Aggregate, 'end'> & { done(): Members[] };

function encodeStage(name: StageName, value: unknown): unknown {
  if (name === 'match') return encodeFilter(value);
  if (name === 'sample' && typeof value === 'number') return { size: value };
  if (name === 'geoNear' && isDocument(value) && value.query) return encodeExpression({ ...value, query: encodeFilter(value.query) });
  return encodeExpression(value);
}

/** Without a collection, this is `$.pipeline()`, whose `done()` gives the stages for a `lookup`. */
export function createPipeline(collection?: Collection): Pipeline {
  const stages: [StageName, unknown][] = [];
  const pipeline = {
    done: () => stages.map(([name, value]): Members => ({ [`$${name}`]: encodeStage(name, value) })),
    end: api('collection.aggregate', (options: IAPIParam) => {
      if (!collection) throw invalid('a pipeline for lookup ends with done(), not end()');
      const limited: typeof stages = stages.some(([name]) => name === 'limit') ? stages : [...stages, ['limit', PAGE_DOCUMENTS]];
      const encoded = limited.map(([name, value]) => ({ stageKey: `$${name}`, stageValue: JSON.stringify(encodeStage(name, value)) }));
      const found = collection.read<{ list: string[] }>('aggregateDocuments', { stages: encoded }, options);
      return found.then(({ list }) => ({ list: list.map(parse) }));
    }),
  } as Pipeline;
  for (const name of STAGES) {
    pipeline[name] = (value) => {
      stages.push([name, value]);
      return pipeline;
    };
  }
  return pipeline;
}
