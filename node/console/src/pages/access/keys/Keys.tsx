import { KeyRound, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { CreateKeyResponse, Key } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { useShortcut } from '@/app/shortcuts';
import { text, useUrlState } from '@/app/urlState';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { CopyAs, CopyButton } from '@/ui/Copy';
import { SearchField } from '@/ui/fields';
import { RelativeTime } from '@/ui/figures';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from '../access.module.css';
import { Person } from '../audit/Person';
import { Closed } from '../Closed';
import { CreateKey } from './CreateKey';
import { NewKey } from './NewKey';

const VIEW = { q: text() };
/** Entries of the audit log that are looked through for who has made which key. */
const MAKERS_MAX = 1000;

/** What servers and scripts prove themselves with. */
export function Keys() {
  const { whyNot } = useAccess();
  const refusal = whyNot('key.view');
  return refusal ? <Closed reason={refusal} /> : <KeyList />;
}

function KeyList() {
  const { t } = useTranslation(['access', 'common']);
  const { can, whyNot } = useAccess();
  const [view, setView] = useUrlState(VIEW);
  const [isCreating, setCreating] = useState(false);
  const [shownOnce, setShownOnce] = useState<{ made: CreateKeyResponse; env: string }>();
  const [leaving, setLeaving] = useState<Key>();
  const { data, error, refetch } = useCall('Cluster/ListKeys', {});
  const acts = useCall(
    'Audit/ReadAudit',
    can('cluster.audit') ? { env: '', action: 'key.create', limit: MAKERS_MAX } : undefined,
  );
  const makers = new Map(acts.data?.entries.map((entry) => [entry.target, entry]));
  const refusal = whyNot('key.change');
  const create = () => {
    if (!refusal) setCreating(true);
  };
  useShortcut('n', t('keys.create'), create);

  const query = view.q.trim().toLowerCase();
  const shown = (data?.keys ?? []).filter(({ secretId, env }) => `${secretId} ${env}`.toLowerCase().includes(query));
  return (
    <>
      <Toolbar>
        <div className={styles.search}>
          <SearchField isPageFilter label={t('keys.find')} value={view.q} onChange={(q) => setView({ q })} />
        </div>
        <Space />
        <CopyAs of={{ method: 'Cluster/ListKeys', request: {} }} />
        <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={create}>
          {t('keys.create')}
        </Button>
      </Toolbar>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={4} />}
      {data && (
        <Table
          label={t('tabs.keys')}
          rows={shown}
          rowKey={({ secretId }) => secretId}
          columns={[
            {
              id: 'id',
              title: t('keys.id'),
              render: ({ secretId }) => (
                <span className={styles.key}>
                  <Text code>{secretId}</Text>
                  <CopyButton text={secretId} label={t('keys.copyId')} />
                </span>
              ),
            },
            {
              id: 'env',
              title: t('keys.opens'),
              render: ({ env }) => (env ? <Text>{env}</Text> : <Badge tone="warn">{t('keys.all')}</Badge>),
            },
            { id: 'rights', title: t('keys.rights'), render: ({ readOnly }) => t(readOnly ? 'keys.readOnly' : 'keys.full') },
            { id: 'ends', title: t('keys.ends'), render: ({ expiresAtMs }) => <End ms={expiresAtMs} /> },
            {
              id: 'made',
              title: t('keys.madeBy'),
              isExtra: true,
              render: ({ secretId }) => {
                const maker = makers.get(secretId);
                return (
                  maker && (
                    <>
                      <Person by={maker.by} /> · <RelativeTime ms={maker.atMs} />
                    </>
                  )
                );
              },
            },
          ]}
          actions={(key) => (
            <IconButton small icon={Trash2} label={t('keys.revoke')} whyNot={refusal} onPress={() => setLeaving(key)} />
          )}
          empty={
            <EmptyState icon={KeyRound} title={t(query ? 'keys.nothingFound' : 'keys.nothing')}>
              {t('keys.about')}
            </EmptyState>
          }
        />
      )}
      {isCreating && <CreateKey onClose={() => setCreating(false)} onDone={(made, env) => setShownOnce({ made, env })} />}
      {shownOnce && <NewKey {...shownOnce} onClose={() => setShownOnce(undefined)} />}
      {leaving && <RevokeKey of={leaving} onClose={() => setLeaving(undefined)} />}
    </>
  );
}

function End({ ms }: { ms: number }) {
  const { t } = useTranslation('access');
  if (!ms) return t('keys.never');
  return ms > Date.now() ? <RelativeTime ms={ms} /> : <Badge>{t('keys.ended')}</Badge>;
}

function RevokeKey({ of: { secretId, env }, onClose }: { of: Key; onClose: () => void }) {
  const { t } = useTranslation('access');
  const revoke = useChange(() => call('Cluster/DeleteKey', { secretId }), {
    refreshes: ['Cluster/ListKeys', 'Audit/ReadAudit'],
    onDone: () => notify(t('keys.revoked')),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('keys.revokeTitle')}
      name={secretId}
      losses={[env ? t('keys.lostOne', { env }) : t('keys.lostAll')]}
      remedy={t('keys.remedy')}
      action={t('keys.revoke')}
      onConfirm={() => revoke.mutateAsync()}
    />
  );
}
