import { Trash2, Undo2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { DateTime, RelativeTime } from '@/ui/figures';
import { ErrorNote } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './settings.module.css';

/** The deleted environments that can be restored. Shows nothing if there are none, or if the operator is not an owner. */
export function DeletedEnvironments() {
  const { t } = useTranslation('settings');
  const isOwner = useAccess().can('environment.change');
  const [purging, setPurging] = useState<string>();
  const { data, error, refetch } = useCall('Deletions/ListDeletedEnvironments', isOwner ? {} : undefined);
  const restore = useChange(
    async (name: string) => {
      await call('Deletions/RestoreEnvironment', { name });
      notify(t('deleted.restored', { name }));
    },
    { refreshes: ['Cluster/ListEnvironments', 'Deletions/ListDeletedEnvironments'] },
  );
  const rows = data?.environments ?? [];
  if (!rows.length && !error && !purging) return null;
  return (
    <Section title={t('deleted.title')}>
      <p className={styles.hint}>{t('deleted.text')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {rows.length > 0 && (
        <Table
          label={t('deleted.title')}
          rows={rows}
          rowKey={({ name }) => name}
          columns={[
            { id: 'name', title: t('name'), render: ({ name }) => <Text>{name}</Text> },
            {
              id: 'deleted',
              title: t('deleted.deletedAt'),
              isExtra: true,
              render: ({ deletedAtMs }) => <RelativeTime ms={deletedAtMs} />,
            },
            { id: 'expires', title: t('deleted.expiresAt'), render: ({ expiresAtMs }) => <DateTime ms={expiresAtMs} /> },
          ]}
          actions={({ name }) => (
            <>
              <Button
                small
                shrinks
                icon={Undo2}
                isPending={restore.isPending && restore.variables === name}
                onPress={() => restore.mutate(name)}
              >
                {t('deleted.restore')}
                <span className="visually-hidden"> {name}</span>
              </Button>{' '}
              <IconButton small icon={Trash2} label={t('deleted.purgeTitle', { name })} onPress={() => setPurging(name)} />
            </>
          )}
        />
      )}
      {purging && <Purge name={purging} onClose={() => setPurging(undefined)} />}
    </Section>
  );
}

function Purge({ name, onClose }: { name: string; onClose: () => void }) {
  const { t } = useTranslation('settings');
  const send = useConditionalCall('Deletions/ListDeletedEnvironments', {});
  const purge = useChange(() => send('Deletions/PurgeEnvironment', { name }), {
    refreshes: ['Deletions/ListDeletedEnvironments'],
    quiet: true,
    onDone: () => notify(t('deleted.purged', { name })),
  });
  return (
    <ConfirmByName
      isOpen
      title={<Text>{t('deleted.purgeTitle', { name })}</Text>}
      name={name}
      losses={[t('delete.content'), t('delete.access'), t('deleted.roles')]}
      remedy={t('deleted.purgeRemedy')}
      action={t('deleted.purge')}
      onConfirm={() => purge.mutateAsync()}
      onClose={onClose}
    />
  );
}
