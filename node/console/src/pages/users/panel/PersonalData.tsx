import { Download, Eraser } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { EndUser, ErasedCollection, UserMentions } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { Checkbox, TextField } from '@/ui/fields';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { saveFile } from '@/ui/saveFile';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { ExportTooLarge, exportUser, FILE_BYTES_MAX } from './exportUser';

/** An erasure reads every collection. */
const TIMEOUT_MS = 120_000;

/** Exports or erases everything that belongs to a user. */
export function PersonalData({ user, onErased }: { user: EndUser; onErased: () => void }) {
  const { t } = useTranslation('users', { keyPrefix: 'personal' });
  const { env } = usePlace();
  const refusal = useAccess().whyNot('user.change');
  const [isErasing, setErasing] = useState(false);
  const [isExporting, setExporting] = useState(false);
  const [error, setError] = useState<unknown>();
  const [omitted, setOmitted] = useState<UserMentions[]>([]);
  const save = async () => {
    setExporting(true);
    setError(undefined);
    try {
      const { archive, mentions } = await exportUser(env, user.uid);
      saveFile(`user-${user.uid}.zip`, archive);
      setOmitted(mentions);
    } catch (cause) {
      setError(cause);
    } finally {
      setExporting(false);
    }
  };
  return (
    <Section
      title={t('title')}
      actions={
        <>
          <Button small icon={Download} isPending={isExporting} onPress={() => void save()}>
            {t('export')}
          </Button>
          <Button small icon={Eraser} whyNot={refusal} onPress={() => setErasing(true)}>
            {t('erase')}
          </Button>
        </>
      }
    >
      <p>{t('text')}</p>
      <Mentions title={t('notExported')} mentions={omitted} />
      {error instanceof ExportTooLarge ? (
        <Note tone="warn">{t('tooLarge', { mib: FILE_BYTES_MAX >> 20 })}</Note>
      ) : (
        error !== undefined && <ErrorNote error={error} />
      )}
      {isErasing && <Erase user={user} onClose={() => setErasing(false)} onDone={onErased} />}
    </Section>
  );
}

/** The documents that name the user in another field than her own `_openid`. */
function Mentions({ title, mentions }: { title: string; mentions: readonly UserMentions[] }) {
  const { t } = useTranslation('users', { keyPrefix: 'personal' });
  if (mentions.length === 0) return null;
  const lines = mentions.map(({ collection, documents, isCounted, fields }) =>
    t(isCounted ? 'mentions' : 'mentionsUncounted', { collection, documents, fields: fields.join(', ') }),
  );
  return (
    <Note tone="warn">
      <Text lines>{[title, ...lines].join('\n')}</Text>
    </Note>
  );
}

function Erase({ user, onClose, onDone }: { user: EndUser; onClose: () => void; onDone: () => void }) {
  const { t } = useTranslation('users', { keyPrefix: 'personal' });
  const { env } = usePlace();
  const name = user.username || user.uid;
  const [typed, setTyped] = useState('');
  const [keep, setKeep] = useState<string[]>([]);
  const { data, error, refetch } = useCall(
    'PersonalData/EraseUser',
    { env, user: user.uid, dryRun: true },
    { timeoutMs: TIMEOUT_MS },
  );
  // A kept document still names the user in its other fields.
  const withKept = useCall('PersonalData/EraseUser', keep.length > 0 ? { env, user: user.uid, keep, dryRun: true } : undefined, {
    timeoutMs: TIMEOUT_MS,
  });
  const erase = useChange(() => call('PersonalData/EraseUser', { env, user: user.uid, keep }, { timeoutMs: TIMEOUT_MS }), {
    refreshes: ['Auth/ListUsers', 'Audit/ReadAudit'],
    onDone: ({ silentNodes }) => {
      notify(silentNodes.length > 0 ? t('erasedExceptTraces', { nodes: silentNodes.join(', ') }) : t('erased'));
      onDone();
    },
    quiet: true,
  });
  const treatment = ({ collection, action }: ErasedCollection) => {
    if (action === 'retain') return t('retained');
    if (collection.startsWith('_sys.')) return t('removed');
    const choose = (isKept: boolean) =>
      setKeep([...keep.filter((other) => other !== collection), ...(isKept ? [collection] : [])]);
    return (
      <Checkbox isSelected={keep.includes(collection)} onChange={choose}>
        {t('keep')}
      </Checkbox>
    );
  };
  return (
    <FormDialog
      isDanger
      width="medium"
      title={t('eraseTitle')}
      action={t('erase')}
      whyNot={data && typed === name ? undefined : t('type', { name })}
      onSubmit={() => erase.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('eraseText')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={4} />}
      {data && (
        <>
          <Table
            label={t('title')}
            rows={data.collections}
            rowKey={(row) => String(data.collections.indexOf(row))}
            columns={[
              {
                id: 'collection',
                title: t('collection'),
                render: ({ collection, isDropped }) => <Text code>{isDropped ? t('dropped', { collection }) : collection}</Text>,
              },
              { id: 'documents', title: t('documents'), render: ({ documents }) => documents },
              { id: 'treatment', title: t('treatment'), render: treatment },
            ]}
          />
          <Mentions title={t('notErased')} mentions={(withKept.data ?? data).mentions ?? []} />
          {data.wasDisabled && <Note tone="warn">{t('banLifted')}</Note>}
          <Note>{data.functions.length > 0 ? t('functions', { list: data.functions.join(', ') }) : t('noFunctions')}</Note>
        </>
      )}
      <TextField code label={t('type', { name })} value={typed} onChange={setTyped} />
    </FormDialog>
  );
}
