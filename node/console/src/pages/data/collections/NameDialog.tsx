import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ifRevision } from '@/api/conditional';
import { database } from '@/api/database';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { go, usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { TextField } from '@/ui/fields';
import { ErrorNote } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { nameProblem } from './collection';
import { useHeldNotices } from './heldNotices';
import { useCollections } from './useCollections';

export interface NameDialogProps {
  /** The collection that gets another name; a new one is made without it. */
  renamed?: string | undefined;
  /** A name to begin with. */
  suggestion?: string;
  onClose: () => void;
}

/** Asks for the name of a new collection, or for another name of one that is there. */
export function NameDialog({ renamed, suggestion = '', onClose }: NameDialogProps) {
  const { t } = useTranslation(['data', 'common']);
  const { env, rest } = usePlace();
  const { collections = [] } = useCollections();
  const [name, setName] = useState(renamed ?? suggestion);
  const [condition] = useState(() => ifRevision(collections.find((one) => one.name === renamed)?.revision));
  const problem = name === renamed ? undefined : nameProblem(name, collections);
  const isReady = name !== '' && name !== renamed && !problem;

  const reportHeld = useHeldNotices();
  const save = useChange(
    () =>
      renamed === undefined
        ? database(env).createCollection({ collection: name })
        : database(env).renameCollection({ collection: renamed, to: name }, { condition }),
    {
      refreshes: ['Data/Execute'],
      quiet: true,
      onDone: () => {
        notify(t(renamed === undefined ? 'created' : 'renamed', { name }));
        if (renamed !== undefined) void reportHeld();
        onClose();
        if (renamed === undefined) go(['data', name]);
        else if (rest.length) go(['data', name, ...rest.slice(1)], { replace: true, keepsView: true });
      },
    },
  );
  const submit = (event: FormEvent) => {
    event.preventDefault();
    if (isReady && !save.isPending) save.mutate();
  };

  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={
        renamed === undefined ? (
          t('create')
        ) : (
          <>
            {t('common:rename')} <Text>{renamed}</Text>
          </>
        )
      }
      actions={
        <Button
          kind="primary"
          isPending={save.isPending}
          whyNot={isReady ? undefined : t(problem ? `nameProblem.${problem}` : 'nameFirst')}
          onPress={() => save.mutate()}
        >
          {renamed === undefined ? t('common:create') : t('common:rename')}
        </Button>
      }
    >
      <form onSubmit={submit}>
        <TextField
          label={t('common:name')}
          code
          autoFocus
          value={name}
          onChange={setName}
          error={problem && t(`nameProblem.${problem}`)}
          hint={renamed === undefined ? t('createHint') : t('renameHint')}
        />
      </form>
      {save.error && <ErrorNote error={save.error} />}
    </Dialog>
  );
}
