import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { database } from '@/api/database';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { type Selection, selectedCount } from '@/ui/grid/selection';
import { Text } from '@/ui/Text';
import { toLine } from '@/values/text';
import { encode, encodeDocument, type Value } from '@/values/value';
import { idOf } from './id';
import { findOf, type Query } from './query';
import { startTask } from './tasks';
import { type Asked, Listed } from './transfer/Listed';
import { removeDocuments } from './transfer/removeDocuments';
import type { Target } from './transfer/walk';

export interface Remove {
  /** Removes a document at once; it can be brought back for a moment. */
  one: (document: Value) => void;
  /** Asks before what is chosen of the matches is removed. */
  askMany: (selection: Selection, count: number) => void;
  /** Has to stand somewhere on the page. */
  dialog: ReactNode;
}

export interface RemoveOptions {
  env: string;
  query: Query;
  refresh: () => void;
  /** The document that was removed by itself was open. */
  onRemoved: () => void;
  /** What was chosen is being removed, and so chosen no more. */
  onStart: () => void;
}

export function useRemove({ env, query, refresh, onRemoved, onStart }: RemoveOptions): Remove {
  const { t } = useTranslation('data');
  const [asked, setAsked] = useState<Asked>();
  const { collection } = query;
  const remedy = useTranslation('history').t('remedy');

  const restore = useChange((document: Value) => database(env).insert({ collection, documents: [encodeDocument(document)] }), {
    refreshes: ['Data/Execute'],
    onDone: refresh,
  });
  const remove = useChange(
    (document: Value) =>
      database(env)
        .remove({ collection, filter: { _id: encode(idOf(document)) } })
        .then(() => document),
    {
      refreshes: ['Data/Execute'],
      onDone: (document) => {
        notify(t('remove.one'), { label: t('remove.undo'), onPress: () => restore.mutate(document) });
        onRemoved();
        refresh();
      },
    },
  );

  const start = async (target: Target) => {
    onStart();
    // The work goes on behind the question, where it can be seen and stopped.
    void startTask({ env, collection, label: t('remove.label') }, async (control) => {
      const removed = await removeDocuments(target, control);
      return { text: t('remove.done', { count: removed }) };
    });
  };

  const close = () => setAsked(undefined);
  const question = (target: Target) => (
    <ConfirmByName
      isOpen
      onClose={close}
      title={t('remove.title')}
      name={collection}
      losses={[
        t('remove.losses', { count: target.ids.length }),
        ...(target.selection.all && query.filter.fields.length
          ? [
              <>
                {t('remove.matching')} <Text code>{toLine(query.filter)}</Text>
              </>,
            ]
          : []),
      ]}
      remedy={remedy}
      action={t('remove.action')}
      onConfirm={() => start(target)}
    />
  );
  return {
    one: (document) => remove.mutate(document),
    askMany: (selection, total) =>
      setAsked({
        chosen: { env, find: findOf(query), selection },
        count: selectedCount(selection, total),
      }),
    dialog: asked && (
      <Listed {...asked} onClose={close}>
        {question}
      </Listed>
    ),
  };
}
