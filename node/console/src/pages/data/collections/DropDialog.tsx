import { useTranslation } from 'react-i18next';
import { ifRevision } from '@/api/conditional';
import { database } from '@/api/database';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { go, usePlace } from '@/app/place';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import type { Collection } from './collection';

/** Asks before a collection is dropped, and says what goes with it. */
export function DropDialog({ collection, onClose }: { collection: Collection; onClose: () => void }) {
  const { t } = useTranslation('data');
  const { env, rest } = usePlace();
  const format = useFormat();
  const { name, documents, bytes, indexes, revision } = collection;
  const drop = useChange(() => database(env).dropCollection({ collection: name }, { condition: ifRevision(revision) }), {
    refreshes: ['Data/Execute', 'Deletions/ListDroppedCollections'],
    quiet: true,
    onDone: () => {
      notify(t('dropped', { name }));
      if (rest.length) go(['data'], { replace: true });
    },
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={
        <>
          {t('drop')} <Text isName>{name}</Text>
        </>
      }
      name={name}
      losses={[
        t('losses.documents', { count: documents, number: format.number(documents), size: format.bytes(bytes) }),
        ...(indexes ? [t('losses.indexes', { count: indexes })] : []),
        t('losses.rules'),
      ]}
      remedy={t('dropRemedy')}
      action={t('dropAction')}
      onConfirm={() => drop.mutateAsync()}
    />
  );
}
