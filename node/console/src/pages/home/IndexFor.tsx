import { useTranslation } from 'react-i18next';
import { useDatabase } from '@/api/hooks';
import type { SlowQuery, SuggestedIndex } from '@/api/types';
import { useAccess } from '@/app/access';
import { go, usePlace } from '@/app/place';
import { beginsWith, indexesOf } from '@/pages/data/indexes/describe';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { Text } from '@/ui/Text';
import { readFields } from '@/values/indexFields';
import styles from './home.module.css';

export type AdvisedRow = SlowQuery & { suggestedIndexes: readonly SuggestedIndex[] };

/**
 * The index that has served a slow query. Where it lacks one, leads to the indexes of the collection with that one filled
 * in, or says that it has come to be since then.
 */
export function IndexFor({ query }: { query: AdvisedRow }) {
  const { t } = useTranslation('home');
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const { data } = useDatabase(env, 'listCollections', {});
  const suggested = query.suggestedIndexes.flatMap(({ collection, keys }) => {
    const fields = readFields(keys);
    const indexes = indexesOf(data?.documents, collection);
    if (!fields || !indexes) return [];
    const usable = indexes.filter((one) => one.name !== query.index && one.state !== 'failed' && !one.isSparse && !one.partial);
    return { collection, keys, state: usable.find((index) => beginsWith(index.fields, fields))?.state };
  });
  const missing = suggested.find(({ state }) => !state);
  if (suggested.length && !missing) {
    const isReady = suggested.every(({ state }) => state === 'ready');
    return <Badge tone={isReady ? 'ok' : 'warn'}>{t(isReady ? 'indexThere' : 'indexBuilding')}</Badge>;
  }
  return (
    <span className={styles.index}>
      {query.index ? <Text code>{query.index}</Text> : <Badge tone="warn">{t('noIndex')}</Badge>}
      {missing && (
        <Button
          small
          whyNot={whyNot('schema.change')}
          onPress={() => go(['data', missing.collection, 'indexes'], { search: { fields: missing.keys } })}
        >
          {t('createIndex')}
        </Button>
      )}
    </span>
  );
}
