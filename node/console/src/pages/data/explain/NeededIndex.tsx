import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useDatabase } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import type { NeededField } from '@/values/indexFields';
import { CreateIndex } from '../indexes/CreateIndex';
import { indexesOf } from '../indexes/describe';
import { FieldList } from '../indexes/IndexCells';

const EVERY_MS = 5_000;

/** The indexes of a collection that no plan can use yet. */
export function IndexBuilds({ collection }: { collection: string }) {
  const { t } = useTranslation('dataTools');
  const { env } = usePlace();
  const { data } = useDatabase(env, 'listCollections', {}, { everyMs: EVERY_MS });
  const unready = indexesOf(data?.documents, collection)?.filter(({ state }) => state !== 'ready');
  return unready?.map(({ name, state }) => (
    <Note key={name}>
      <span>
        {t(state === 'building' ? 'explain.indexBuilding' : 'explain.indexFailed')} <Text code>{name}</Text>
      </span>
    </Note>
  ));
}

/** A suggested index, with a button that shows it and then creates it. */
export function NeededIndex({ collection, fields }: { collection: string; fields: readonly NeededField[] }) {
  const { t } = useTranslation('dataTools');
  const { whyNot } = useAccess();
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Note
        actions={
          <Button small whyNot={whyNot('schema.change')} onPress={() => setOpen(true)}>
            {t('explain.createIndex')}
          </Button>
        }
      >
        <span>
          {t('explain.needs')} <Text code>{collection}</Text>
        </span>
        <FieldList fields={fields} />
      </Note>
      {isOpen && <CreateIndex collection={collection} fields={fields} onClose={() => setOpen(false)} />}
    </>
  );
}
