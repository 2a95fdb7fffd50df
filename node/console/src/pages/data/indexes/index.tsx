import { ListTree, Plus, Trash2 } from 'lucide-react';
import { useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { database } from '@/api/database';
import { useChange, useDatabase } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { usePlace } from '@/app/place';
import { useShortcut } from '@/app/shortcuts';
import { text, useUrlState } from '@/app/urlState';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { CopyAs } from '@/ui/Copy';
import { Bytes } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table, type TableColumn } from '@/ui/Table';
import { readFields } from '@/values/indexFields';
import tab from '../tools.module.css';
import { CreateIndex } from './CreateIndex';
import { beginsWith, describeIndex, type IndexInfo, indexesOf, isAutomatic, isBuiltIn } from './describe';
import { FieldList, NameCell, OptionBadges, StateCell } from './IndexCells';

/** A build is followed closely, the rest may be a little old. */
const BUILDING_MS = 1_000;
const READY_MS = 15_000;

/** `fields` proposes an index: slow queries on the home page lead here with those that they lack. */
const VIEW = { fields: text() };

/** The indexes of a collection. */
export default function IndexesTab({ collection }: { collection: string }) {
  const { t } = useTranslation(['dataTools', 'common']);
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const [isOpen, setOpen] = useState(false);
  const [view, setView] = useUrlState(VIEW);
  const proposed = useMemo(() => readFields(view.fields), [view.fields]);
  const [dropped, setDropped] = useState<IndexInfo>();
  const [everyMs, setEveryMs] = useState(READY_MS);
  const request = { collection };
  const { data, error, refetch } = useDatabase(env, 'listIndexes', request, { everyMs });
  const declared = data?.documents.map(describeIndex).filter((index) => !isBuiltIn(index));
  const collections = useDatabase(env, 'listCollections', {}, { everyMs: READY_MS }).data?.documents;
  const indexes = declared?.concat(indexesOf(collections, collection, ['automaticIndexes']) ?? []);
  const declined = indexesOf(collections, collection, ['declinedIndexes'])?.filter(
    ({ fields }) => !declared?.some((index) => beginsWith(index.fields, fields)),
  );
  const wantedMs = declared?.some(({ state }) => state === 'building') ? BUILDING_MS : READY_MS;
  if (wantedMs !== everyMs) setEveryMs(wantedMs);

  const reason = whyNot('schema.change');
  const open = () => setOpen(!reason);
  const close = () => {
    setOpen(false);
    setView({ fields: '' });
  };
  useShortcut('n', t('indexes.new'), open);
  const create = (
    <Button small kind="primary" icon={Plus} whyNot={reason} onPress={open}>
      {t('indexes.new')}
    </Button>
  );

  return (
    <div className={tab.tab}>
      <Toolbar>
        <p className={tab.lead}>{t('indexes.lead')}</p>
        <Space />
        <CopyAs of={{ method: 'Data/Execute', request: { env, listIndexes: request } }} />
        {create}
      </Toolbar>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!indexes && !error && <Skeleton />}
      {indexes && <IndexTable collection={collection} indexes={indexes} whyNotDrop={reason} onDrop={setDropped} />}
      {declined?.map(({ fields }) => (
        <div key={JSON.stringify(fields)} className={tab.hint}>
          {t('indexes.declined')}
          <FieldList fields={fields} />
        </div>
      ))}
      {(isOpen || (proposed && !reason)) && <CreateIndex collection={collection} fields={proposed} onClose={close} />}
      {dropped && <DropIndex collection={collection} index={dropped} onClose={() => setDropped(undefined)} />}
    </div>
  );
}

interface IndexTableProps {
  collection: string;
  indexes: readonly IndexInfo[];
  whyNotDrop: string | undefined;
  onDrop: (index: IndexInfo) => void;
}

function IndexTable({ collection, indexes, whyNotDrop, onDrop }: IndexTableProps) {
  const { t } = useTranslation(['dataTools', 'common']);
  const { number } = useFormat();
  const columns: TableColumn<IndexInfo>[] = [
    { id: 'name', title: t('common:name'), render: (index) => <NameCell index={index} /> },
    { id: 'options', title: t('indexes.options'), isExtra: true, render: (index) => <OptionBadges index={index} /> },
    { id: 'size', title: t('common:size'), isNumber: true, isExtra: true, render: ({ bytes }) => <Bytes value={bytes} /> },
    { id: 'uses', title: t('indexes.uses'), isNumber: true, isExtra: true, render: ({ uses }) => number(uses) },
    {
      id: 'state',
      title: t('common:state'),
      render: (index) => <StateCell collection={collection} index={index} all={indexes} />,
    },
  ];
  return (
    <>
      <Table
        label={t('indexes.title')}
        columns={columns}
        rows={indexes}
        rowKey={({ name }) => name}
        actions={(index) => (
          <IconButton
            small
            icon={Trash2}
            label={t('indexes.drop', { name: index.name })}
            whyNot={whyNotDrop}
            onPress={() => onDrop(index)}
          />
        )}
        empty={
          <EmptyState icon={ListTree} title={t('indexes.none')}>
            {t('indexes.noneText')}
          </EmptyState>
        }
      />
      {indexes.length > 0 && <p className={tab.hint}>{t('indexes.usesHint')}</p>}
    </>
  );
}

function DropIndex({ collection, index, onClose }: { collection: string; index: IndexInfo; onClose: () => void }) {
  const { t } = useTranslation('dataTools');
  const { env } = usePlace();
  const { bytes, number } = useFormat();
  const drop = useChange(() => database(env).dropIndex({ collection, name: index.name }), {
    refreshes: ['Data/Execute'],
    quiet: true,
    onDone: () => notify(t('indexes.dropped', { name: index.name })),
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('indexes.dropTitle')}
      name={index.name}
      losses={[
        t('indexes.lossSize', { size: bytes(index.bytes) }),
        ...(index.uses ? [t('indexes.lossUses', { count: index.uses, uses: number(index.uses) })] : []),
        ...(index.isUnique ? [t('indexes.lossUnique')] : []),
        ...(index.expireAfterSeconds === undefined ? [] : [t('indexes.lossExpiry')]),
      ]}
      remedy={t(isAutomatic(index) ? 'indexes.dropAutomatic' : 'indexes.dropRemedy')}
      action={t('indexes.dropAction')}
      onConfirm={() => drop.mutateAsync()}
    />
  );
}
