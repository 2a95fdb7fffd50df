import { CircleCheck } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { Alert } from '@/api/types';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import type { Target } from '@/app/place';
import { RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './alerts.module.css';

const EVERY_MS = 5_000;

/** The page that has the details of an alert. */
function placeOf({ kind, node, env, subject }: Alert): { to: Target; env?: string } {
  switch (kind) {
    case 'backup_old':
    case 'backup_ahead':
    case 'backup_folder_lost':
    case 'drill_failed':
      return { to: ['backups'] };
    case 'notices_undelivered':
      return { to: ['wechat', 'notices'], env };
    case 'notices_refused':
      return { to: ['wechat', 'refused'], env };
    case 'outside_calls_paused':
    case 'timers_off':
    case 'callers_unconfirmed':
      return { to: ['policy'], env };
    case 'dead_letters':
      return { to: ['functions'], env };
    case 'index_failed':
      return { to: ['data', subject, 'indexes'], env };
    case 'calls_cut_off':
    case 'trigger_behind':
    case 'function_failing':
      return { to: ['functions', subject, 'logs'], env };
    default:
      return { to: node && !kind.startsWith('certificate_') ? ['cluster', String(node)] : ['cluster'] };
  }
}

/** Shows what stands between two backticks as code. */
function WithCode({ text }: { text: string }) {
  return text.split(/`([^`]+)`/).map((part, at) => (
    // biome-ignore lint/suspicious/noArrayIndexKey: the parts of one text have no other identity.
    <Text key={at} lines code={at % 2 === 1}>
      {part}
    </Text>
  ));
}

/** The alerts that are firing. The server words them, in the language of the page. */
export function Firing() {
  const { t, i18n } = useTranslation('alerts');
  const format = useFormat();
  const { data, error, refetch } = useCall('Alerts/ListAlerts', { language: i18n.language }, { everyMs: EVERY_MS });
  const isCurrent = !error && Boolean(data?.sender);
  return (
    <Section title={t('firing.title')}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data?.sender === 0 && <Note tone="warn">{t('firing.noSender')}</Note>}
      {data && (isCurrent || data.alerts.length > 0) && (
        <Table
          label={t('firing.title')}
          rows={data.alerts}
          rowKey={({ kind, node, env, subject }) => `${kind} ${node} ${env} ${subject}`}
          empty={
            <EmptyState icon={CircleCheck} title={t('firing.none')}>
              {t('firing.noneText')}
            </EmptyState>
          }
          columns={[
            {
              id: 'alert',
              title: t('firing.alert'),
              render: (alert) => (
                <>
                  <Link {...placeOf(alert)}>
                    <WithCode text={alert.summary} />
                  </Link>
                  <span className={styles.hint}>
                    <WithCode text={alert.description} />
                  </span>
                </>
              ),
            },
            { id: 'began', title: t('firing.began'), render: ({ beganAtMs }) => <RelativeTime ms={beganAtMs} /> },
            {
              id: 'notified',
              title: t('firing.notified'),
              isExtra: true,
              render: ({ notified }) => <Text>{format.list(notified) || '–'}</Text>,
            },
          ]}
        />
      )}
    </Section>
  );
}
