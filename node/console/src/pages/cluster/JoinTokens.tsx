import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { DateTime } from '@/ui/figures';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './cluster.module.css';

/** The id of the token that never expires. */
const PERMANENT = 'permanent';
/** Expired tokens leave the list within this time. */
const EVERY_MS = 30_000;

/** The valid join tokens, without their secrets. */
export function JoinTokens() {
  const { t } = useTranslation(['cluster', 'common']);
  const refusal = useAccess().whyNot('cluster.change');
  const [revoking, setRevoking] = useState<string>();
  const { data, error, refetch } = useCall('JoinTokens/ListJoinTokens', refusal ? undefined : {}, { everyMs: EVERY_MS });
  return (
    <Section title={t('tokens.title')}>
      <p className={styles.hint}>{refusal ? t('tokens.closed') : t('tokens.text')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && !refusal && <Skeleton />}
      {data && (
        <Table
          label={t('tokens.title')}
          rows={data.tokens}
          rowKey={({ id }) => id}
          columns={[
            { id: 'id', title: t('tokens.id'), render: ({ id }) => <Text code>{id}</Text> },
            {
              id: 'created',
              title: t('common:created'),
              isExtra: true,
              render: ({ createdAtMs }) => (createdAtMs ? <DateTime ms={createdAtMs} /> : '–'),
            },
            {
              id: 'expires',
              title: t('tokens.expires'),
              render: ({ expiresAtMs }) => (expiresAtMs ? <DateTime ms={expiresAtMs} /> : t('tokens.never')),
            },
          ]}
          actions={({ id }) => (
            <Button small onPress={() => setRevoking(id)}>
              {t('tokens.revoke')}
            </Button>
          )}
        />
      )}
      {revoking && <Revoke id={revoking} onClose={() => setRevoking(undefined)} />}
    </Section>
  );
}

function Revoke({ id, onClose }: { id: string; onClose: () => void }) {
  const { t } = useTranslation('cluster');
  const revoke = useChange(() => call('JoinTokens/RevokeJoinToken', { id }), {
    refreshes: ['JoinTokens/ListJoinTokens', 'Doctor/Diagnose', 'Audit/ReadAudit'],
    onDone: () => notify(t('tokens.revoked', { id })),
    quiet: true,
  });
  return (
    <FormDialog
      isDanger
      title={t('tokens.question', { id })}
      action={t('tokens.revoke')}
      onSubmit={() => revoke.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('tokens.effect')}</p>
      {id === PERMANENT && <p>{t('tokens.replaced')}</p>}
    </FormDialog>
  );
}
