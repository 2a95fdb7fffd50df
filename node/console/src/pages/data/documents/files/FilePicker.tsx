import { useInfiniteQuery } from '@tanstack/react-query';
import { CornerLeftUp, Folder } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { usePlace } from '@/app/place';
import { entriesOf } from '@/pages/files/entries';
import { fileId, folderOf, nameOf } from '@/pages/files/paths';
import { Button, IconButton } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import styles from './files.module.css';
import { Thumbnail } from './Thumbnail';

/** Each picture costs a link and a thumbnail. */
const PAGE_FILES = 30;

/** Browses the files of the environment and returns the `cloud://` id of one. */
export function FilePicker({ onPick, onClose }: { onPick: (id: string) => void; onClose: () => void }) {
  const { t } = useTranslation(['data', 'common']);
  const { env } = usePlace();
  const [folder, setFolder] = useState('');
  const listing = useInfiniteQuery({
    queryKey: ['Storage/List', 'picker', env, folder],
    queryFn: ({ pageParam: after, signal }) =>
      call('Storage/List', { env, prefix: folder, delimiter: '/', after, limit: PAGE_FILES }, { signal }),
    initialPageParam: '',
    getNextPageParam: ({ next }) => next || undefined,
  });
  const entries = listing.data && entriesOf(listing.data.pages, folder);
  return (
    <Dialog isOpen width="medium" title={t('file.choose')} onClose={onClose}>
      <div className={styles.folder}>
        <IconButton
          small
          icon={CornerLeftUp}
          label={t('file.up')}
          whyNot={folder ? undefined : t('file.atTop')}
          onPress={() => setFolder(folderOf(folder))}
        />
        <Text code>{`/${folder}`}</Text>
      </div>
      {listing.error && <ErrorNote error={listing.error} onRetry={listing.refetch} />}
      {listing.isPending && <Skeleton />}
      {entries?.length === 0 && <EmptyState title={t('file.none')}>{t('file.noneText')}</EmptyState>}
      <ul className={styles.entries}>
        {entries?.map(({ path, file }) => (
          <li key={path}>
            <button type="button" className={styles.large} onClick={() => (file ? onPick(fileId(env, path)) : setFolder(path))}>
              {file ? (
                <Thumbnail path={path} version={file.version} />
              ) : (
                <span className={styles.thumbnail}>
                  <Folder />
                </span>
              )}
              <Text>{nameOf(path)}</Text>
            </button>
          </li>
        ))}
      </ul>
      {listing.hasNextPage && (
        <Button isPending={listing.isFetchingNextPage} onPress={() => void listing.fetchNextPage()}>
          {t('common:more')}
        </Button>
      )}
    </Dialog>
  );
}
