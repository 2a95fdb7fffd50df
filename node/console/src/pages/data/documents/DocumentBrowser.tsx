import { lazy, Suspense, useEffect, useEffectEvent, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useDatabase } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { go, usePlace } from '@/app/place';
import { useShortcut } from '@/app/shortcuts';
import type { Suggestion } from '@/ui/ComboBox';
import { DropArea } from '@/ui/DropArea';
import { useColumnLayout } from '@/ui/grid/columns';
import { DataGrid } from '@/ui/grid/DataGrid';
import { EVERYTHING, NOTHING, type Selection, selectedCount } from '@/ui/grid/selection';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { SidePanel } from '@/ui/SidePanel';
import { stringifyJson } from '@/values/json';
import { toLine, toText } from '@/values/text';
import { at, decode, type Value } from '@/values/value';
import { useCollections } from '../collections/useCollections';
import { DocumentToolbar } from './DocumentToolbar';
import { EmptyDocuments } from './EmptyDocuments';
import { keyOf } from './id';
import { ImportDialog } from './import/ImportDialog';
import type { Draft } from './panel/DocumentJson';
import { DocumentPanel, type PanelForm } from './panel/DocumentPanel';
import { NewDocument } from './panel/NewDocument';
import { useFieldNames } from './panel/useFieldNames';
import { findOf, nextSort, type Query, writeSort } from './query';
import { TaskBar } from './TaskBar';
import { onTaskEnd } from './tasks';
import { templateOf } from './template';
import { ExportDialog } from './transfer/ExportDialog';
import { UpdateDialog } from './transfer/UpdateDialog';
import { layoutId, useColumns } from './useColumns';
import { useDocuments } from './useDocuments';
import { useFields } from './useFields';
import { useRemove } from './useRemove';
import { useSave } from './useSave';

const ExplainPanel = lazy(() => import('../explain').then((module) => ({ default: module.ExplainPanel })));

/** About a page of the grid. */
const EXPLAINED_LIMIT = 100;

/** What is open beside the grid or above it. */
type Open = { is: 'new'; text: string } | { is: 'import'; file?: File | undefined } | { is: 'export' | 'explain' | 'update' };

export interface DocumentBrowserProps {
  query: Query;
  names: readonly Suggestion[];
  /** Some documents of the collection. */
  ends: readonly Value[] | undefined;
  /** The filter is not known yet. */
  isPending: boolean;
  /** Changes the filter or the order, as they stand in the address. */
  onChange: (changes: { filter?: string; sort?: string }) => void;
}

/** The documents that match, with all that can be done with them. */
export function DocumentBrowser({ query, names, ends, isPending, onChange }: DocumentBrowserProps) {
  const { t } = useTranslation('data');
  const { collection, sort } = query;
  const {
    env,
    rest: [, , openId],
  } = usePlace();
  const { whyNot } = useAccess();
  const own = useCollections().collections?.find(({ name }) => name === collection);
  const averageBytes = own?.documents ? own.bytes / own.documents : 0;
  const documents = useDocuments(query, averageBytes);
  const { rows, count, show, refresh } = documents;
  const fields = useFields(ends, rows);
  const { save, dialog } = useSave(collection, show);
  const [open, setOpen] = useState<Open>();
  const [form, setForm] = useState<PanelForm>('tree');
  const drafts = useRef(new Map<string, Draft>());
  const complete = useFieldNames(names);

  const find = findOf(query);
  const key = stringifyJson(find);
  const [chosen, setChosen] = useState<{ of: string; selection: Selection }>({ of: key, selection: NOTHING });
  // What was chosen of other matches means nothing here.
  const selection = chosen.of === key ? chosen.selection : NOTHING;
  const onSelect = (next: Selection) => setChosen({ of: key, selection: next });

  const columns = useColumns({
    collection,
    fields: fields ?? [],
    sort,
    onSort: (path, adds) => onChange({ sort: writeSort(nextSort(sort, path, adds)) }),
    save,
  });
  const layout = useColumnLayout(layoutId(env, collection), columns);

  const close = () => setOpen(undefined);
  const openDocument = (id: string | undefined) =>
    go(['data', collection, 'documents', ...(id === undefined ? [] : [id])], { keepsView: true });
  const remove = useRemove({
    env,
    query,
    refresh,
    onRemoved: () => openDocument(undefined),
    onStart: () => onSelect(NOTHING),
  });
  const described = useDatabase(env, 'listCollections', {}).data?.documents.find(({ name }) => name === collection);
  const create = (text = templateOf(at(decode(described), 'validator.schema'), ends ?? [])) => setOpen({ is: 'new', text });
  const reason = whyNot('data.write');
  useShortcut('n', t('newDocument'), () => reason || create());

  const ended = useEffectEvent((of: { env: string; collection: string }) => {
    if (of.env === env && of.collection === collection) refresh();
  });
  useEffect(() => onTaskEnd((task) => ended(task)), []);
  // The first rows come while the columns are still being found out.
  useEffect(() => rows.want(0, 0), [rows]);

  return (
    <>
      <DocumentToolbar
        documents={isPending ? { ...documents, isCounted: false } : documents}
        query={query}
        find={find}
        layout={layout}
        selection={selection}
        onSelect={onSelect}
        onClearSort={() => onChange({ sort: '' })}
        onOpen={(is) => (is === 'new' ? create() : setOpen({ is }))}
        onRemove={() => remove.askMany(selection, count)}
      />
      <TaskBar env={env} collection={collection} />
      {rows.error !== undefined && <ErrorNote error={rows.error} onRetry={rows.retry} />}
      <DropArea
        label={t('import.drop')}
        isDisabled={reason !== undefined}
        onDrop={(transfer) => setOpen({ is: 'import', file: transfer.files[0] })}
      >
        {fields && !isPending ? (
          <DataGrid
            label={t('documents')}
            rows={rows}
            rowKey={keyOf}
            layout={layout}
            selection={selection}
            onSelect={onSelect}
            onOpen={(row) => openDocument(keyOf(row))}
            openKey={openId}
            empty={
              <EmptyDocuments
                collection={collection}
                isFiltered={query.filter.fields.length > 0}
                onShowAll={() => onChange({ filter: '' })}
                onCreate={() => create()}
              />
            }
          />
        ) : (
          <Skeleton lines={8} />
        )}
      </DropArea>
      {openId !== undefined && open?.is !== 'new' && (
        <DocumentPanel
          key={openId}
          collection={collection}
          id={openId}
          form={form}
          onForm={setForm}
          drafts={drafts.current}
          complete={complete}
          save={save}
          onFilter={(path, value) => onChange({ filter: toLine({ type: 'object', fields: [[path, value]] }) })}
          onDuplicate={(document) => create(toText(withoutId(document)))}
          onRemove={(document) => remove.one(document)}
          onUndone={refresh}
          onClose={() => openDocument(undefined)}
        />
      )}
      {open?.is === 'new' && (
        <NewDocument
          collection={collection}
          text={open.text}
          complete={complete}
          onClose={close}
          onDone={(id) => {
            close();
            refresh();
            if (id !== undefined) openDocument(id);
          }}
        />
      )}
      {open?.is === 'explain' && (
        <SidePanel isWide title={t('explain')} onClose={close}>
          <Suspense fallback={<Skeleton />}>
            <ExplainPanel collection={collection} find={{ ...find, limit: EXPLAINED_LIMIT }} />
          </Suspense>
        </SidePanel>
      )}
      {open?.is === 'import' && <ImportDialog collection={collection} file={open.file} onClose={close} />}
      {open?.is === 'export' && (
        <ExportDialog
          chosen={{ env, find, selection: selectedCount(selection, count) ? selection : EVERYTHING }}
          count={count}
          averageBytes={averageBytes}
          columns={layout.visible.flatMap(({ id }) => fields?.find(({ path }) => path === id) ?? [])}
          onClose={close}
        />
      )}
      {open?.is === 'update' && (
        <UpdateDialog
          chosen={{ env, find, selection }}
          count={selectedCount(selection, count)}
          onStart={() => onSelect(NOTHING)}
          onClose={close}
        />
      )}
      {remove.dialog}
      {dialog}
    </>
  );
}

function withoutId(document: Value): Value {
  return document.type === 'object' ? { type: 'object', fields: document.fields.filter(([name]) => name !== '_id') } : document;
}
