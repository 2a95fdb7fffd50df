import { RotateCw, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { DeadLetter } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Dialog } from '@/ui/Dialog';
import { RelativeTime } from '@/ui/figures';
import { ErrorNote, Note } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './DeadLetters.module.css';

const LIST = 'DeadLetters/ListDeadLetters';
const PAGE = 50;
/** Above the longest time limit of a function. */
const RETRY_MS = 960_000;

interface DeadLettersProps {
  env: string;
  /** A function; all if empty. */
  name?: string;
}

/** Shown while database triggers have dead letters, and opens their list. */
export function DeadLettersNote({ env, name = '' }: DeadLettersProps) {
  const { t } = useTranslation('functions');
  const [isOpen, setOpen] = useState(false);
  const { can } = useAccess();
  const count = useCall(LIST, can('data.read') ? { env, function: name, limit: 1 } : undefined).data?.total ?? 0;
  return (
    <>
      {count > 0 && (
        <Note
          tone="warn"
          actions={
            <Button small onPress={() => setOpen(true)}>
              {t('deadLetters.show')}
            </Button>
          }
        >
          {t('deadLetters.count', { count })}
        </Note>
      )}
      {isOpen && <DeadLetterList env={env} name={name} onClose={() => setOpen(false)} />}
    </>
  );
}

/** Retries letters in order, and returns how many remain. After one remains, so do the later ones of its document. */
async function retryInOrder(env: string, letters: readonly DeadLetter[]): Promise<number> {
  const stuck = new Set<string>();
  let left = 0;
  for (const { id, function: name, trigger, documentId, retryable } of letters) {
    const document = `${name}/${trigger}/${documentId}`;
    const retry = () => call('DeadLetters/RetryDeadLetter', { env, id }, { timeoutMs: RETRY_MS });
    if (!retryable || stuck.has(document) || (await retry()).error) {
      stuck.add(document);
      left += 1;
    }
  }
  return left;
}

function DeadLetterList({ env, name = '', onClose }: DeadLettersProps & { onClose: () => void }) {
  const { t } = useTranslation(['functions', 'common']);
  const refusal = useAccess().whyNot('data.write');
  const [discarding, setDiscarding] = useState<readonly DeadLetter[]>();
  const { data, error, refetch } = useCall(LIST, { env, function: name, limit: PAGE }, { staleMs: 0 });
  const letters = data?.letters ?? [];
  const retry = useChange((chosen: readonly DeadLetter[]) => retryInOrder(env, chosen), {
    refreshes: [LIST],
    onDone: (count) => notify(count ? t('deadLetters.left', { count }) : t('deadLetters.retried')),
  });
  const discard = useChange((ids: string[]) => call('DeadLetters/DiscardDeadLetters', { env, ids }, { repeatable: true }), {
    refreshes: [LIST],
    quiet: true,
  });
  return (
    <Dialog
      isOpen
      width="wide"
      title={t('deadLetters.title')}
      onClose={onClose}
      actions={
        letters.length > 0 && (
          <>
            <Button whyNot={refusal} onPress={() => setDiscarding(letters)}>
              {t('deadLetters.discardListed')}
            </Button>
            <Button kind="primary" whyNot={refusal} isPending={retry.isPending} onPress={() => retry.mutate(letters)}>
              {t('deadLetters.retryListed')}
            </Button>
          </>
        )
      }
    >
      <Note>{t('deadLetters.hint')}</Note>
      {data?.next && data.total > letters.length && (
        <Note>{t('deadLetters.more', { shown: letters.length, total: data.total })}</Note>
      )}
      {error && <ErrorNote error={error} onRetry={refetch} />}
      <Table
        label={t('deadLetters.title')}
        rows={letters}
        rowKey={({ id }) => id}
        empty={data && <p>{t('deadLetters.none')}</p>}
        columns={[
          { id: 'function', title: t('deadLetters.function'), isExtra: true, render: (one) => <Text>{one.function}</Text> },
          {
            id: 'change',
            title: t('deadLetters.change'),
            render: (one) => <Text code className={styles.long}>{`${one.operation} ${one.collection} ${one.documentId}`}</Text>,
          },
          { id: 'at', title: t('common:created'), isExtra: true, render: (one) => <RelativeTime ms={one.createdAtMs} /> },
          { id: 'attempts', title: t('deadLetters.attempts'), isNumber: true, isExtra: true, render: (one) => one.attempts },
          { id: 'error', title: t('deadLetters.error'), render: (one) => <Text className={styles.long}>{one.error}</Text> },
        ]}
        actions={(letter) => (
          <>
            <IconButton
              small
              icon={RotateCw}
              label={t('deadLetters.retry')}
              whyNot={refusal ?? (letter.retryable ? undefined : t('deadLetters.notRetryable'))}
              onPress={() => retry.mutate([letter])}
            />
            <IconButton
              small
              icon={Trash2}
              label={t('deadLetters.discard')}
              whyNot={refusal}
              onPress={() => setDiscarding([letter])}
            />
          </>
        )}
      />
      <ConfirmByName
        isOpen={discarding !== undefined}
        onClose={() => setDiscarding(undefined)}
        title={t('deadLetters.discardTitle')}
        name={name || env}
        losses={[t('deadLetters.lost', { count: discarding?.length ?? 0 })]}
        action={t('deadLetters.discard')}
        onConfirm={() => discard.mutateAsync((discarding ?? []).map(({ id }) => id))}
      />
    </Dialog>
  );
}
