import { CircleCheck } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { useIsEnabled } from '@/api/policy';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { Page, Toolbar } from '@/app/Page';
import { go } from '@/app/place';
import { CopyAs } from '@/ui/Copy';
import { useErrorText } from '@/ui/errorText';
import { RelativeTime } from '@/ui/figures';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { Caller, FixLink, failureOf, Operation, RequestBox, SilentNodes, traceOf } from './parts';
import styles from './traces.module.css';

const SHOWN_MAX = 200;
const EVERY_MS = 5_000;

/** The latest failed requests, each with its fix if one is known. */
export function FailedRequests({ env }: { env: string }) {
  const { t } = useTranslation(['traces', 'logs', 'shell']);
  const closed = useAccess().whyNot('data.read');
  const errorText = useErrorText();
  const isRecording = useIsEnabled(env, 'traces');
  const request = { env, limit: SHOWN_MAX };
  const { data, error, refetch } = useCall('Traces/ListFailedRequests', closed ? undefined : request, {
    everyMs: EVERY_MS,
    staleMs: 0,
  });
  return (
    <Page
      title={t('failed')}
      trail={[{ label: t('logs:title'), to: ['logs'] }]}
      actions={<CopyAs of={{ method: 'Traces/ListFailedRequests', request }} />}
    >
      <Toolbar>
        <RequestBox />
      </Toolbar>
      {isRecording === false && (
        <Note tone="warn" actions={<Link to={['policy']}>{t('toPolicy')}</Link>}>
          {t('off')}
        </Note>
      )}
      {closed && <EmptyState title={t('shell:closed')}>{closed}</EmptyState>}
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && !closed && <Skeleton lines={6} />}
      {data && <SilentNodes nodes={data.silentNodes} />}
      {data && (
        <Table
          label={t('failed')}
          rows={data.spans}
          rowKey={({ node, requestId, callId, startedAtMs, tookUs }) => `${node} ${requestId} ${callId} ${startedAtMs} ${tookUs}`}
          onOpen={({ requestId }) => go(traceOf(requestId))}
          columns={[
            {
              id: 'at',
              title: t('time'),
              render: ({ requestId, startedAtMs }) => (
                <Link to={traceOf(requestId)}>
                  <RelativeTime ms={startedAtMs} />
                </Link>
              ),
            },
            { id: 'caller', title: t('caller'), isExtra: true, render: (span) => <Caller span={span} /> },
            { id: 'target', title: t('request'), render: (span) => <Operation span={span} /> },
            {
              id: 'error',
              title: t('error'),
              isExtra: true,
              render: (span) => <Text className={styles.brief}>{errorText(failureOf(span))}</Text>,
            },
            { id: 'fix', title: t('fix'), render: (span) => <FixLink span={span} /> },
          ]}
          empty={
            <EmptyState icon={CircleCheck} title={t('noFailures')}>
              {t('noFailuresText')}
            </EmptyState>
          }
        />
      )}
      {data && data.spans.length >= SHOWN_MAX && <p className={styles.hint}>{t('latest', { shown: SHOWN_MAX })}</p>}
    </Page>
  );
}
