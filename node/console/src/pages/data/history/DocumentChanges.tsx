import { useInfiniteQuery } from '@tanstack/react-query';
import { Undo2 } from 'lucide-react';
import { useEffect, useMemo } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import type { HistoryChange } from '@/api/types';
import { usePlace } from '@/app/place';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { DateTime } from '@/ui/figures';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { ValueText } from '@/ui/ValueText';
import { ValueTree } from '@/ui/ValueTree';
import { decode, encode, type Value } from '@/values/value';
import { changedFields } from './changedFields';
import styles from './history.module.css';
import { Origin } from './Origin';
import { Reach } from './Reach';
import { ofChange, type Subject } from './undo/subject';

const TONES = { insert: 'ok', update: 'plain', remove: 'danger' } as const;

export interface DocumentChangesProps {
  collection: string;
  id: Value;
  /** When the document was last read or saved; its changes are then read again. */
  readAtMs: number;
  onUndo: (subject: Subject) => void;
}

/** How a document changed and who changed it, newest first. */
export function DocumentChanges({ collection, id, readAtMs, onUndo }: DocumentChangesProps) {
  const { t } = useTranslation('history');
  const { env } = usePlace();
  const request = { env, collection, document: { _id: encode(id) } };
  const { data, error, refetch, hasNextPage, fetchNextPage, isFetchingNextPage } = useInfiniteQuery({
    queryKey: ['History/ListDocumentChanges', request],
    queryFn: ({ pageParam: after, signal }) => call('History/ListDocumentChanges', { ...request, after }, { signal }),
    initialPageParam: '',
    getNextPageParam: ({ next }) => next || undefined,
    // Sharing parts of equal answers would lose the order of keys.
    structuralSharing: false,
  });
  useEffect(() => {
    if (readAtMs) void refetch({ cancelRefetch: false });
  }, [readAtMs, refetch]);

  const [first] = data?.pages ?? [];
  const changes = data?.pages.flatMap((page) => page.changes) ?? [];
  return (
    <>
      {!data && !error && <Skeleton lines={4} />}
      {first && !changes.length && <p className={styles.aside}>{t('changes.none')}</p>}
      {changes.length > 0 && (
        <ol className={styles.changes} aria-label={t('changes.label')}>
          {changes.map((change, at) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: one operation can change a document several times.
            <Change key={`${change.operation} ${at}`} change={change} onUndo={(fields) => onUndo(ofChange(change, id, fields))} />
          ))}
        </ol>
      )}
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {hasNextPage && (
        <div>
          <Button isPending={isFetchingNextPage} onPress={() => void fetchNextPage()}>
            {t('changes.earlier')}
          </Button>
        </div>
      )}
      {first && <Reach ms={first.reachMs} />}
    </>
  );
}

function Change({ change, onUndo }: { change: HistoryChange; onUndo: (fields: string[]) => void }) {
  const { t } = useTranslation('history');
  const kind = change.kind as keyof typeof TONES;
  const before = useMemo(() => decode(change.before ?? {}), [change]);
  const fields = useMemo(
    () => (kind === 'update' ? changedFields(before, decode(change.after ?? {})) : []),
    [kind, before, change],
  );
  return (
    <li>
      <div className={styles.changeHead}>
        <div>
          <Badge tone={TONES[kind]}>{t(`changes.kinds.${kind}`)}</Badge>
          <DateTime ms={change.atMs} />
          <Origin origin={change.origin} onBehalf={change.onBehalf} />
          {change.isUndone && <Badge tone="accent">{t('changes.undone')}</Badge>}
        </div>
        <Button small shrinks icon={Undo2} onPress={() => onUndo(fields.map(({ path }) => path))}>
          {t('undo.open')}
        </Button>
      </div>
      {change.cutFields.length > 0 && <p className={styles.aside}>{t('changes.cut')}</p>}
      {kind === 'remove' && <ValueTree value={before} />}
      {fields.length > 0 && (
        <table className={styles.difference}>
          <thead>
            <tr>
              <th scope="col">{t('field')}</th>
              <th scope="col">{t('changes.before')}</th>
              <th scope="col">{t('changes.after')}</th>
            </tr>
          </thead>
          <tbody>
            {fields.map((field) => (
              <tr key={field.path}>
                <th scope="row">
                  <Text code>{field.path}</Text>
                  {change.partialArrays.includes(field.path) && <p className={styles.aside}>{t('changes.partialArray')}</p>}
                </th>
                <td>
                  <ValueText isWhole value={field.before} />
                </td>
                <td>
                  <ValueText isWhole value={field.after} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </li>
  );
}
