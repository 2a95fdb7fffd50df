import { useTranslation } from 'react-i18next';
import { keyText } from '@/api/duplicate';
import { useDatabase } from '@/api/hooks';
import type { BsonDocument } from '@/api/types';
import { usePlace } from '@/app/place';
import { Text } from '@/ui/Text';
import { at, decode, encode } from '@/values/value';
import type { IndexInfo } from './describe';

/** A pipeline that finds one key which several documents share. It does not look inside arrays. */
function sharedKey({ fields, isSparse, partial }: IndexInfo): BsonDocument[] {
  return [
    ...(partial ? [{ $match: encode(partial) }] : []),
    ...(isSparse ? [{ $match: { $or: fields.map(({ path }) => ({ [path]: { $exists: true } })) } }] : []),
    { $group: { _id: fields.map(({ path }) => `$${path}`), count: { $sum: 1 } } },
    { $match: { count: { $gt: 1 } } },
    { $limit: 1 },
  ];
}

/** Why the build of an index failed; for a duplicate, with one of the values. */
export function BuildError({ collection, index }: { collection: string; index: IndexInfo }) {
  const { t } = useTranslation(['dataTools', 'ui']);
  const { env } = usePlace();
  // The error is stored in the description of the index, as `CODE: MESSAGE`.
  const isDuplicate = index.isUnique && index.error.startsWith('DATABASE_DUPLICATE_WRITE:');
  const { data } = useDatabase(env, 'aggregate', isDuplicate ? { collection, pipeline: sharedKey(index) } : undefined);
  if (!isDuplicate) return <Text>{index.error}</Text>;
  const shared = data?.documents[0];
  const value = shared && keyText(index.fields.map(({ path }, place) => [path, at(decode(shared), `_id.${place}`)]));
  return <Text>{[t('indexes.hasDuplicates'), value && t('ui:error.duplicate', { value })].join(' ')}</Text>;
}
