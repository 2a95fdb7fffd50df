import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ifRevision } from '@/api/conditional';
import { database } from '@/api/database';
import { isError } from '@/api/error';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { CodeBlock, CopyAs } from '@/ui/Copy';
import { ConflictDiff, Diff } from '@/ui/code/ConflictDiff';
import { Dialog } from '@/ui/Dialog';
import { ErrorNote } from '@/ui/notes';
import { type Access, accessText, projectLine, type Stored, storedAccess, writeAccess } from './access';

export interface SaveAccessProps {
  collection: string;
  /** Reads what is in force, where that is not simply what the collection has. */
  read?: () => Promise<Stored>;
  /** What the changes began with. */
  base: Stored;
  access: Access;
  /** Goes on editing; with the error when the database has refused it. */
  onClose: (error?: unknown) => void;
  /** There is nothing of one's own left to save. */
  onDone: () => void;
}

/** Shows what changes before it is in force. Says so when somebody else has saved in the meantime. */
export function SaveAccess({ collection, read, base, access, onClose, onDone }: SaveAccessProps) {
  const { t } = useTranslation(['dataTools', 'common']);
  const { env } = usePlace();
  const [seen, setSeen] = useState(base);
  const save = useChange(
    async () => {
      try {
        await database(env).setAccess({ collection, access: writeAccess(access) }, { condition: ifRevision(seen.version) });
        return true;
      } catch (error) {
        if (!isError(error, 'REVISION_CHANGED')) throw error;
        setSeen(read ? await read() : storedAccess((await database(env).getAccess({ collection })).documents));
        return false;
      }
    },
    { refreshes: ['Data/Execute'], quiet: true },
  );
  const submit = async () => {
    // Comes back when the page has the new rules. The error stands in the dialog.
    const isSaved = await save.mutateAsync().catch(() => false);
    if (!isSaved) return;
    notify(t('rules.saved'));
    onDone();
  };
  const versions = { theirs: accessText(seen.access), mine: accessText(access), language: 'json' } as const;
  // What has gone wrong stands in the other dialog.
  if (seen.version !== base.version && !save.error) {
    return <ConflictDiff isOpen {...versions} onClose={() => onClose()} onDiscard={onDone} onOverwrite={() => void submit()} />;
  }
  return (
    <Dialog
      isOpen
      onClose={() => onClose(save.error)}
      width="wide"
      title={t('rules.review')}
      actions={
        <>
          <Button kind="primary" isPending={save.isPending} onPress={() => void submit()}>
            {t('common:save')}
          </Button>
          <Button onPress={() => onClose(save.error)}>{t('rules.goOn')}</Button>
          <CopyAs of={{ method: 'Data/Execute', request: { env, setAccess: { collection, access: writeAccess(access) } } }} />
        </>
      }
    >
      <p>{t('rules.reviewText')}</p>
      <Diff {...versions} names={[t('rules.inForce'), t('rules.yours')]} />
      <p>{t('rules.inProject')}</p>
      <CodeBlock>{projectLine(collection, access)}</CodeBlock>
      {save.error && <ErrorNote error={save.error} />}
    </Dialog>
  );
}
