import { Database, Ellipsis } from 'lucide-react';
import { type ComponentType, type LazyExoticComponent, lazy, Suspense, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import type { Action } from '@/api/access';
import { useAccess } from '@/app/access';
import { ErrorBoundary } from '@/app/ErrorBoundary';
import { Page } from '@/app/Page';
import { currentSearch, go, type Search, usePlace } from '@/app/place';
import { Button, IconButton } from '@/ui/Button';
import { useFormat } from '@/ui/format';
import { Menu } from '@/ui/Menu';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Tabs } from '@/ui/Tabs';
import { useCollectionActions } from './actions';
import { CollectionNav } from './CollectionNav';
import styles from './collections.module.css';
import { useCollections } from './useCollections';

type TabId = 'documents' | 'indexes' | 'aggregation' | 'rules' | 'watch' | 'history' | 'form';

interface TabEntry {
  id: TabId;
  needs: Action;
  Component: LazyExoticComponent<ComponentType<{ collection: string }>>;
}

const TABS: readonly [TabEntry, ...TabEntry[]] = [
  { id: 'documents', needs: 'data.read', Component: lazy(() => import('../documents')) },
  { id: 'indexes', needs: 'schema.view', Component: lazy(() => import('../indexes')) },
  { id: 'aggregation', needs: 'data.read', Component: lazy(() => import('../aggregation')) },
  { id: 'rules', needs: 'schema.view', Component: lazy(() => import('../rules')) },
  { id: 'watch', needs: 'data.read', Component: lazy(() => import('../watch')) },
  { id: 'history', needs: 'data.write', Component: lazy(() => import('../history')) },
  { id: 'form', needs: 'rules.change', Component: lazy(() => import('../form')) },
];

/** One collection: `/console/<environment>/data/<name>/<tab>`. */
export function CollectionPage({ name }: { name: string }) {
  const { t } = useTranslation(['data', 'shell', 'common']);
  const {
    rest: [, asked],
  } = usePlace();
  const { can, whyNot } = useAccess();
  const format = useFormat();
  const { collections, error, isFetching, refetch } = useCollections();
  const actions = useCollectionActions();
  // A filter is still there when one comes back from another tab.
  const searches = useRef(new Map<string, Search>());

  const collection = collections?.find((one) => one.name === name);
  const tab = TABS.find(({ id }) => id === asked) ?? TABS.find(({ needs }) => can(needs)) ?? TABS[0];
  const closed = whyNot(tab.needs);
  const open = (id: TabId) => {
    searches.current.set(`${tab.id} ${name}`, currentSearch());
    go(['data', name, id], { search: searches.current.get(`${id} ${name}`) ?? {} });
  };

  const content = () => {
    if (!collections) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton lines={6} />;
    if (!collection) {
      if (isFetching) return <Skeleton lines={6} />;
      return (
        <EmptyState
          icon={Database}
          title={t('noCollection')}
          actions={
            <Button whyNot={whyNot('schema.change')} onPress={() => actions.create(name)}>
              {t('create')}
            </Button>
          }
        >
          {t('noCollectionText')}
        </EmptyState>
      );
    }
    const counts: Partial<Record<TabId, string>> = {
      documents: format.short(collection.documents),
      ...(collection.indexes ? { indexes: format.number(collection.indexes) } : {}),
    };
    return (
      <Tabs
        fills
        label={t('tabsLabel')}
        tabs={TABS.map(({ id }) => ({ id, label: t(`tabs.${id}`), count: counts[id] }))}
        selected={tab.id}
        onChange={open}
      >
        <div className={styles.tab}>
          {closed ? (
            <EmptyState icon={Database} title={t('shell:closed')}>
              {closed}
            </EmptyState>
          ) : (
            <ErrorBoundary resetKey={`${name} ${tab.id}`}>
              <Suspense fallback={<Skeleton lines={6} />}>
                <tab.Component key={name} collection={name} />
              </Suspense>
            </ErrorBoundary>
          )}
        </div>
      </Tabs>
    );
  };

  return (
    <Page
      fills
      title={name}
      trail={[{ label: t('title'), to: ['data'] }]}
      actions={
        collection && (
          <Menu label={t('common:actions')} groups={actions.entries(collection)}>
            <IconButton icon={Ellipsis} label={t('actionsOf', { name })} />
          </Menu>
        )
      }
    >
      <div className={styles.split}>
        {collections && <CollectionNav collections={collections} current={name} tab={tab.id} onCreate={() => actions.create()} />}
        <div className={styles.main}>{content()}</div>
      </div>
      {actions.dialog}
    </Page>
  );
}
