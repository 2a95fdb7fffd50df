import { useTranslation } from 'react-i18next';
import type { DescribeFileResponse } from '@/api/types';
import { useHealth } from '@/app/health';
import { Badge, StatusDot } from '@/ui/Badge';
import { Facts } from '@/ui/Facts';
import { useFormat } from '@/ui/format';
import { Table } from '@/ui/Table';
import styles from './detail.module.css';
import { type Holder, healthOf, holdersOf } from './health';

const TONES = { good: 'ok', single: 'warn', fewer: 'warn', lost: 'danger' } as const;
const STATES = { up: 'ok', leaving: 'warn', down: 'danger', removed: 'danger', unknown: 'plain' } as const;

/** How the content of a file is stored: what it shares with others, and where its copies are. */
export function Copies({ detail }: { detail: DescribeFileResponse }) {
  const { t } = useTranslation('files');
  const format = useFormat();
  const { status } = useHealth();
  const { filesWithSameContent: users, file, chunks, uniqueChunks, uniqueBytes, storedBytes } = detail;
  const health = healthOf(detail);
  const size = file?.bytes ?? 0;
  const columns = [
    { id: 'node', title: t('node'), render: ({ node }: Holder) => t('nodeName', { id: node }) },
    {
      id: 'chunks',
      title: t('chunks'),
      isNumber: true,
      render: (holder: Holder) => t('ofAll', { done: format.number(holder.chunks), all: format.number(uniqueChunks) }),
    },
    {
      id: 'state',
      title: t('nodeState'),
      render: ({ state }: Holder) => (
        <span className={styles.health}>
          <StatusDot tone={STATES[state]} /> {t(`nodeStates.${state}`)}
        </span>
      ),
    },
  ];
  return (
    <div className={styles.part}>
      <h3>{t('stored')}</h3>
      <span className={styles.health}>
        <Badge tone={TONES[health]} hasDot>
          {t(`health.${health}`)}
        </Badge>
        <span>{t(`healthText.${health}`, { least: detail.replicasMin, wanted: detail.replicasWanted })}</span>
      </span>
      <Facts
        facts={[
          {
            label: t('sharing'),
            value:
              users > 1 ? t('storedOnce', { number: format.number(users) }) : users === 1 ? t('onlyFile') : t('usersUnknown'),
          },
          {
            label: t('chunks'),
            value: `${format.number(chunks)}${chunks > uniqueChunks ? ` (${t('different', { number: format.number(uniqueChunks) })})` : ''}`,
          },
          { label: t('repeated'), value: size > uniqueBytes && format.bytes(size - uniqueBytes) },
          { label: t('onDisk'), value: storedBytes > 0 && format.bytes(storedBytes) },
        ]}
      />
      {size > 0 && (
        <Table
          label={t('copiesByNode')}
          rows={holdersOf(detail, status?.nodes)}
          rowKey={({ node }) => String(node)}
          columns={columns}
          empty={<span />}
        />
      )}
    </div>
  );
}
