// The data page: `/console/<environment>/data` lists the collections, below it is one of them with its tabs.
//
// | folder | has |
// |---|---|
// | `collections` | the list, the frame around a collection, create, rename, drop, restore |
// | `documents` | the grid, filters, editing, import and export |
// | `indexes`, `aggregation`, `rules`, `watch`, `form` | the other tabs |
// | `history` | who changed what, and undo |
// | `script` | the script box |
// | `explain` | how a query is carried out |
import { lazy, Suspense } from 'react';
import { usePlace } from '@/app/place';
import { Skeleton } from '@/ui/Progress';
import { CollectionList } from './collections/CollectionList';
import { CollectionPage } from './collections/CollectionPage';
import { SCRIPT } from './script/place';

const ScriptPage = lazy(() => import('./script'));

export default function DataPage() {
  const {
    env,
    rest: [name],
  } = usePlace();
  if (name === SCRIPT) {
    return (
      <Suspense fallback={<Skeleton lines={6} />}>
        <ScriptPage key={env} env={env} />
      </Suspense>
    );
  }
  return name === undefined ? <CollectionList /> : <CollectionPage name={name} />;
}
