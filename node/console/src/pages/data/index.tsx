// The data page: `/console/<environment>/data` lists the collections, below it is one of them with its tabs.
//
// | folder | has |
// |---|---|
// | `collections` | the list, the frame around a collection, create, rename, drop, restore |
// | `documents` | the grid, filters, editing, import and export |
// | `indexes`, `aggregation`, `rules`, `watch` | the other tabs |
// | `explain` | how a query is carried out |
import { usePlace } from '@/app/place';
import { CollectionList } from './collections/CollectionList';
import { CollectionPage } from './collections/CollectionPage';

export default function DataPage() {
  const {
    rest: [name],
  } = usePlace();
  return name === undefined ? <CollectionList /> : <CollectionPage name={name} />;
}
