import { Plug, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { Environment } from '@/api/types';
import { useAccess } from '@/app/access';
import { useHealth } from '@/app/health';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { useShortcut } from '@/app/shortcuts';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { useFormat } from '@/ui/format';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { DeleteEnvironment } from './DeleteEnvironment';

/** All environments that the operator may see. */
export function Environments({ openName }: { openName: string | undefined }) {
  const { t } = useTranslation('settings');
  const { env: current } = usePlace();
  const { whyNot } = useAccess();
  const { data, error, refetch } = useCall('Cluster/ListEnvironments', {});
  const [deleting, setDeleting] = useState<string>();
  const closed = whyNot('environment.change');
  const create = () => go(['settings', 'new']);
  useShortcut('n', t('create.title'), () => closed === undefined && create());
  return (
    <Section
      title={t('environments')}
      actions={
        <Button small kind="primary" icon={Plus} whyNot={closed} onPress={create}>
          {t('create.title')}
        </Button>
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <Table
          label={t('environments')}
          rows={data.environments}
          rowKey={({ name }) => name}
          openKey={openName}
          empty={<EmptyState title={t('none')}>{t('noneText')}</EmptyState>}
          columns={[
            {
              id: 'name',
              title: t('name'),
              render: ({ name }) => (
                <>
                  <Link to={['home']} env={name}>
                    <Text>{name}</Text>
                  </Link>{' '}
                  {name === current && <Badge>{t('current')}</Badge>}
                </>
              ),
            },
            { id: 'place', title: t('place'), isExtra: true, render: (environment) => <Copies of={environment} /> },
          ]}
          actions={({ name }) => (
            <>
              <Button small icon={Plug} onPress={() => go(['settings', 'connect', name])}>
                {t('connect.open')}
                <span className="visually-hidden"> {name}</span>
              </Button>{' '}
              <IconButton
                small
                icon={Trash2}
                label={t('delete.title', { name })}
                whyNot={closed}
                onPress={() => setDeleting(name)}
              />
            </>
          )}
        />
      )}
      {deleting && (
        <DeleteEnvironment
          name={deleting}
          fallback={data?.environments.find(({ name }) => name !== deleting)?.name}
          onClose={() => setDeleting(undefined)}
        />
      )}
    </Section>
  );
}

/** Where the data of an environment is. */
function Copies({ of: { group } }: { of: Environment }) {
  const { t } = useTranslation('settings');
  const format = useFormat();
  const found = useHealth().status?.groups.find(({ id }) => id === group);
  if (!found) return t('group', { group });
  return t('copies', { group, nodes: format.list(found.replicas.map(({ node }) => node)), count: found.replicas.length });
}
