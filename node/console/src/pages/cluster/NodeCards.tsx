import { Crown } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { NodeStatus, StatusResponse } from '@/api/types';
import { faultsOf, useHealth } from '@/app/health';
import { Link } from '@/app/Link';
import { Badge, StatusDot } from '@/ui/Badge';
import { classes } from '@/ui/classes';
import { useFormat } from '@/ui/format';
import { Meter } from '@/ui/Meter';
import { Text } from '@/ui/Text';
import styles from './NodeCards.module.css';

/** The nodes at a glance; each leads to all that there is to say of it. */
export function NodeCards({ status, openId }: { status: StatusResponse; openId: number | undefined }) {
  return (
    <ul className={styles.cards}>
      {status.nodes.map((node) => (
        <li key={node.id}>
          <Link to={['cluster', String(node.id)]} className={classes(styles.card, node.id === openId && styles.open)}>
            <Card node={node} />
          </Link>
        </li>
      ))}
    </ul>
  );
}

function Card({ node }: { node: NodeStatus }) {
  const { t } = useTranslation('cluster');
  const format = useFormat();
  const { id, httpAddress, zone, reachable, leaving, version, uptimeS, residentBytes, groupsLed, chunks } = node;
  const isUnfit = faultsOf(useHealth().status?.condition).some((one) => one.node === id);
  return (
    <>
      <span className={styles.head}>
        <StatusDot tone={reachable ? (leaving || isUnfit ? 'warn' : 'ok') : 'danger'} label={t(reachable ? 'up' : 'down')} />
        <strong className={styles.name}>{t('node', { id })}</strong>
        {leaving && <Badge tone="warn">{t('leaving')}</Badge>}
        {zone && (
          <span className={styles.zone} title={zone}>
            <Badge>
              <Text>{zone}</Text>
            </Badge>
          </span>
        )}
        <span className={classes(styles.led, !groupsLed && styles.none)} title={t('leadsGroups', { count: groupsLed })}>
          <Crown aria-hidden="true" />
          <span aria-hidden="true">{groupsLed}</span>
          <span className="visually-hidden">{t('leadsGroups', { count: groupsLed })}</span>
        </span>
      </span>
      <span className={styles.address}>
        <Text code>{httpAddress}</Text>
      </span>
      {reachable ? (
        <>
          <span className={styles.facts}>
            <Text>{version}</Text>
            <span>{t('upFor', { time: format.duration(uptimeS * 1000) })}</span>
            <span>{t('memoryOf', { size: format.bytes(residentBytes) })}</span>
          </span>
          {Boolean(chunks?.totalBytes) && chunks && (
            <Meter
              label={t('disk')}
              value={1 - chunks.freeBytes / chunks.totalBytes}
              detail={t('free', { size: format.bytes(chunks.freeBytes) })}
            />
          )}
        </>
      ) : (
        <span className={styles.silent}>{t('silent')}</span>
      )}
    </>
  );
}
