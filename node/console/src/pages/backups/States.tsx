import { History } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { StartRestoreRequestInput } from '@/api/types';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { DateTime, RelativeTime } from '@/ui/figures';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './backups.module.css';
import { EnvironmentName } from './EnvironmentName';
import { CLUSTER, type Coverage } from './periods';

export interface StatesProps {
  coverage: readonly Coverage[];
  isPaused: boolean;
  onRestore: (request: StartRestoreRequestInput) => void;
}

/** The last restorable moment and the last error of each environment. */
export function States({ coverage, isPaused, onRestore }: StatesProps) {
  const { t } = useTranslation('backups');
  const whyNot = ({ env, untilMs, damagedBackups }: Coverage) => {
    if (env === CLUSTER) return t('states.clusterHint');
    return untilMs || damagedBackups ? undefined : t('restore.nothing');
  };
  return (
    <Section title={t('states.title')}>
      <Table
        label={t('states.title')}
        rows={coverage}
        rowKey={({ env }) => env}
        empty={<p className={styles.hint}>{t('states.none')}</p>}
        columns={[
          { id: 'env', title: t('environment'), render: (one) => <State of={one} isPaused={isPaused} /> },
          {
            id: 'until',
            title: t('states.until'),
            render: ({ untilMs }) =>
              untilMs ? (
                <>
                  <DateTime ms={untilMs} />
                  <span className={styles.detail}>
                    <RelativeTime ms={untilMs} />
                  </span>
                </>
              ) : (
                '–'
              ),
          },
        ]}
        actions={(one) => (
          <Button small shrinks icon={History} whyNot={whyNot(one)} onPress={() => onRestore({ env: one.env })}>
            {t('restore.action')}
            <span className="visually-hidden"> {one.env}</span>
          </Button>
        )}
      />
      {coverage.some(({ env }) => env === CLUSTER) && <p className={styles.hint}>{t('states.clusterHint')}</p>}
    </Section>
  );
}

const TONES = { failing: 'danger', unscheduled: 'plain', paused: 'warn', waiting: 'warn', ok: 'ok' } as const;

function stateOf({ isScheduled, untilMs, error }: Coverage, isPaused: boolean): keyof typeof TONES {
  if (!isScheduled) return 'unscheduled';
  if (isPaused) return 'paused';
  if (error) return 'failing';
  return untilMs ? 'ok' : 'waiting';
}

function State({ of, isPaused }: { of: Coverage; isPaused: boolean }) {
  const { t } = useTranslation('backups');
  const state = stateOf(of, isPaused);
  return (
    <>
      <EnvironmentName env={of.env} />{' '}
      <Badge hasDot tone={TONES[state]}>
        {t(`states.${state}`)}
      </Badge>
      {state === 'failing' && <Text className={styles.detail}>{of.error}</Text>}
      {of.damagedFiles > 0 && <span className={styles.detail}>{t('states.damaged', { count: of.damagedFiles })}</span>}
    </>
  );
}
