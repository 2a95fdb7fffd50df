import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { NodeUpgrade, UpgradeStatus } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './cluster.module.css';

const EVERY_MS = 5_000;

/** How far an upgrade has come, and the nodes that it waits for. An unreachable node may return with the previous release. */
function progressOf({ level, nodes }: UpgradeStatus): { phase: 'none' | 'waiting' | 'ready'; awaited: number[] } {
  if (nodes.every((node) => node.level <= level)) return { phase: 'none', awaited: [] };
  const awaited = nodes.filter((node) => node.level <= level || !node.version).map(({ id }) => id);
  return { phase: awaited.length ? 'waiting' : 'ready', awaited };
}

/** The feature level, what each node runs, and whether it can be stopped. */
export function Upgrade() {
  const { t } = useTranslation('cluster');
  const format = useFormat();
  const refusal = useAccess().whyNot('cluster.change');
  const [isFinalizing, setFinalizing] = useState(false);
  const { data, error, refetch } = useCall('Upgrades/GetUpgradeStatus', {}, { everyMs: EVERY_MS });
  const { phase, awaited } = data ? progressOf(data) : { phase: 'none' as const, awaited: [] };
  const sentence = t(`upgrade.${phase}`, { count: awaited.length, nodes: format.list(awaited), level: data?.availableLevel });
  return (
    <Section
      title={t('upgrade.title')}
      actions={
        data && (
          <Button small whyNot={refusal ?? (phase === 'ready' ? undefined : sentence)} onPress={() => setFinalizing(true)}>
            {t('upgrade.finalize')}
          </Button>
        )
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <>
          <p>
            <Badge tone={phase === 'none' ? 'plain' : 'accent'}>{t('upgrade.level', { level: data.level })}</Badge> {sentence}
          </p>
          <Table
            label={t('upgrade.title')}
            rows={data.nodes}
            rowKey={({ id }) => String(id)}
            columns={[
              {
                id: 'node',
                title: t('nodeColumn'),
                render: ({ id }) => <span className={styles.whole}>{t('node', { id })}</span>,
              },
              { id: 'version', title: t('version'), render: ({ version }) => version || t('upgrade.unreachable') },
              { id: 'level', title: t('upgrade.supported'), render: ({ level }) => level },
              { id: 'stop', title: t('upgrade.canStop'), render: (node) => <CanStop node={node} /> },
            ]}
          />
          {isFinalizing && <Finalize level={data.availableLevel} onClose={() => setFinalizing(false)} />}
        </>
      )}
    </Section>
  );
}

function CanStop({ node: { stopBlockedBy } }: { node: NodeUpgrade }) {
  const { t } = useTranslation('common');
  if (!stopBlockedBy) return <Badge tone="ok">{t('yes')}</Badge>;
  return (
    <>
      <Badge tone="warn">{t('no')}</Badge>
      <Text className={styles.why}>{stopBlockedBy}</Text>
    </>
  );
}

function Finalize({ level, onClose }: { level: number; onClose: () => void }) {
  const { t } = useTranslation('cluster');
  const finalize = useChange(() => call('Upgrades/FinalizeUpgrade', {}, { repeatable: true }), {
    refreshes: ['Upgrades/GetUpgradeStatus', 'Audit/ReadAudit'],
    onDone: (status) => notify(t('upgrade.done', { level: status.level })),
    quiet: true,
  });
  return (
    <FormDialog
      isDanger
      title={t('upgrade.question', { level })}
      action={t('upgrade.finalize')}
      onSubmit={() => finalize.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('upgrade.effect')}</p>
    </FormDialog>
  );
}
