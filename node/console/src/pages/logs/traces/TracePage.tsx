import { RotateCw, ScrollText } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { Trace } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { Page, Section } from '@/app/Page';
import { hasFailed } from '@/pages/functions/logs/calls';
import { OriginName } from '@/pages/users/columns';
import { IconButton } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { DateTime } from '@/ui/figures';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { Caller, failureOf, RequestBox, SilentNodes } from './parts';
import { Output, Spans } from './Spans';
import styles from './traces.module.css';
import { treeOf } from './tree';

/** One request with everything that it caused. */
export function TracePage({ env, requestId }: { env: string; requestId: string }) {
  const { t } = useTranslation(['traces', 'logs', 'shell', 'common']);
  const closed = useAccess().whyNot('data.read');
  const request = { env, requestId };
  const { data, error, refetch, isFetching } = useCall('Traces/GetTrace', closed ? undefined : request);
  return (
    <Page
      title={t('title')}
      trail={[
        { label: t('logs:title'), to: ['logs'] },
        { label: t('failed'), to: ['logs', 'failed'] },
      ]}
      actions={
        <>
          <CopyAs of={{ method: 'Traces/GetTrace', request }} />
          <IconButton
            small
            icon={RotateCw}
            label={t('common:refresh')}
            whyNot={closed}
            isPending={isFetching}
            onPress={() => void refetch()}
          />
        </>
      }
    >
      {closed && <EmptyState title={t('shell:closed')}>{closed}</EmptyState>}
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && !closed && <Skeleton lines={8} />}
      {data && <SilentNodes nodes={data.silentNodes} />}
      {data && <Content trace={data} requestId={requestId} />}
    </Page>
  );
}

function Content({ trace, requestId }: { trace: Trace; requestId: string }) {
  const { t } = useTranslation(['traces', 'logs']);
  const { roots, orphans } = treeOf(trace);
  const first = roots[0]?.span;
  if (!first && !orphans.length) {
    return (
      <EmptyState icon={ScrollText} title={t('none')} actions={<RequestBox />}>
        <Text>{t('noneText', { requestId })}</Text>
      </EmptyState>
    );
  }
  const startedAtMs = first?.startedAtMs ?? orphans[0]?.startedAtMs ?? 0;
  const endedAtMs = Math.max(...trace.spans.map((span) => span.startedAtMs + span.tookUs / 1000));
  // Rules see this value for every user, but functions get it as OPENID only after a WeChat sign-in.
  const idLabel = first?.openid && first.loginType !== 'WECHAT' ? 'auth.openid' : 'OpenID';
  return (
    <>
      <Facts
        facts={[
          { label: t('requestId'), value: <Text code>{requestId}</Text>, copy: requestId },
          { label: t('time'), value: <DateTime ms={startedAtMs} /> },
          { label: t('caller'), value: first && <Caller span={first} /> },
          { label: idLabel, value: first?.openid && <Text code>{first.openid}</Text>, copy: first?.openid },
          { label: t('loginType'), value: first?.loginType && <OriginName from={first.loginType} /> },
          { label: t('node'), value: first?.node },
        ]}
      />
      {first && (
        <Section title={t('spans')}>
          <Spans nodes={roots} period={{ startedAtMs, tookMs: endedAtMs - startedAtMs }} />
        </Section>
      )}
      {trace.omitted > 0 && <Note>{t('omitted', { count: trace.omitted })}</Note>}
      {orphans.length > 0 && <Note>{t('expired')}</Note>}
      {orphans.map((entry) => (
        <div key={`${entry.requestId} ${entry.startedAtMs} ${entry.tookUs}`} className={styles.detail}>
          <h2>
            <Text code>{entry.function}</Text>
          </h2>
          {hasFailed(entry) && <ErrorNote error={failureOf({ code: entry.outcome, message: entry.message })} />}
          <Output entry={entry} />
        </div>
      ))}
      {!trace.keepsPayloads && trace.spans.some((span) => span.callId) && (
        <p className={styles.hint}>
          {t('noPayloads')} <Link to={['policy']}>{t('toPolicy')}</Link>
        </p>
      )}
    </>
  );
}
