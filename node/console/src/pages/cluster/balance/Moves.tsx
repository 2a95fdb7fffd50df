import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { Balance, EnvironmentMove } from '@/api/types';
import { useAccess } from '@/app/access';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { Duration, RelativeTime } from '@/ui/figures';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from '../cluster.module.css';
import { MoveDialog } from './MoveDialog';

const EVERY_MS = 2_000;
const TONES = { moving: 'accent', done: 'ok', failed: 'danger' } as const;

/** The last move of each environment. */
export function Moves({ balance }: { balance: Balance | undefined }) {
  const { t } = useTranslation('balance');
  const refusal = useAccess().whyNot('cluster.change');
  const [isMoving, setMoving] = useState(false);
  const { data, error, refetch } = useCall('Placement/ListMoves', {}, { everyMs: EVERY_MS });
  return (
    <Section
      title={t('moves.title')}
      actions={
        balance && (
          <Button small whyNot={refusal} onPress={() => setMoving(true)}>
            {t('move.title')}
          </Button>
        )
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <Table
          label={t('moves.title')}
          rows={data.moves}
          rowKey={({ env }) => env}
          empty={<p>{t('moves.none')}</p>}
          columns={[
            { id: 'env', title: t('environment'), render: ({ env }) => <Text className={styles.whole}>{env}</Text> },
            {
              id: 'groups',
              title: t('groups.group'),
              render: (move) => <span className={styles.whole}>{`${move.fromGroup} → ${move.toGroup}`}</span>,
            },
            { id: 'state', title: t('moves.state'), render: (move) => <State move={move} /> },
            { id: 'began', title: t('moves.began'), isExtra: true, render: ({ beganAtMs }) => <RelativeTime ms={beganAtMs} /> },
            {
              id: 'pause',
              title: t('moves.pause'),
              isNumber: true,
              render: ({ pausedMs }) => (pausedMs ? <Duration ms={pausedMs} /> : '–'),
            },
          ]}
        />
      )}
      {balance && isMoving && <MoveDialog balance={balance} onClose={() => setMoving(false)} />}
    </Section>
  );
}

function State({ move }: { move: EnvironmentMove }) {
  const { t } = useTranslation('balance');
  const state = move.state as keyof typeof TONES;
  return (
    <>
      <Badge tone={TONES[state]}>{t(`moves.states.${state}`, { defaultValue: state })}</Badge>
      {state === 'failed' && <span className={styles.why}>{t('moves.stays', { group: move.fromGroup })}</span>}
      {move.error && <Text className={styles.why}>{move.error}</Text>}
    </>
  );
}
