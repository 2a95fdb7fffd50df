import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from '@/app/Link';
import { CopyButton } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { DateTime } from '@/ui/figures';
import { Text } from '@/ui/Text';
import { Person } from '../access/audit/Person';
import { CallFacts } from '../functions/logs/CallFacts';
import { SOURCES } from '../functions/logs/calls';
import { Lines } from '../functions/logs/Lines';
import { lineOf } from './exportRecords';
import styles from './RecordDetail.module.css';
import type { LogRecord } from './records';
import { TraceLink } from './traces/parts';

/** Everything that was written down, and where it leads to. */
export function RecordDetail({ record, leadsToRequest }: { record: LogRecord; leadsToRequest: boolean }) {
  const { t } = useTranslation('logs');
  const { requestId } = record;
  return (
    <div className={styles.detail}>
      <div className={styles.links}>
        {requestId && leadsToRequest && (
          <Link to={['logs']} search={{ request: requestId, range: 'week' }}>
            {t('wholeRequest')}
          </Link>
        )}
        {requestId && (record.source === 'function' || record.source === 'denial') && <TraceLink requestId={requestId} />}
        <Subject record={record} />
        <span className={styles.copy}>
          <CopyButton text={lineOf(record)} label={t('copyRecord')} />
        </span>
      </div>
      <Content record={record} />
    </div>
  );
}

/** A link to the page of what the record is about. */
function Subject({ record }: { record: LogRecord }): ReactNode {
  const { t } = useTranslation('logs');
  switch (record.source) {
    case 'function':
      return <Link to={['functions', record.entry.function]}>{t('openFunction')}</Link>;
    case 'denial':
      return <Link to={['data', record.entry.collection]}>{t('openCollection')}</Link>;
    case 'event':
      return record.entry.about > 0 && <Link to={['cluster', String(record.entry.about)]}>{t('openNode')}</Link>;
    case 'audit':
      return null;
  }
}

function Content({ record }: { record: LogRecord }) {
  const { t } = useTranslation(['logs', 'functions']);
  const request = { label: t('fields.request'), value: <Text code>{record.requestId}</Text>, copy: record.requestId };
  const at = { label: t('fields.at'), value: <DateTime ms={record.atMs} /> };
  switch (record.source) {
    case 'function': {
      const { entry } = record;
      const source = SOURCES.find((one) => one === entry.source);
      return (
        <>
          <CallFacts entry={entry} />
          <Facts
            facts={[
              at,
              {
                label: t('fields.calledBy'),
                value: source ? t(`functions:logs.sources.${source}`) : <Text>{entry.source}</Text>,
              },
              { label: t('fields.outcome'), value: <Text code>{entry.outcome}</Text> },
              request,
            ]}
          />
          {entry.message && (
            <p className={styles.message}>
              <Text lines>{entry.message}</Text>
            </p>
          )}
          {entry.lines.length > 0 && <Lines entry={entry} />}
        </>
      );
    }
    case 'denial': {
      const { collection, operation, uid, reason } = record.entry;
      return (
        <Facts
          facts={[
            at,
            { label: t('fields.collection'), value: <Text>{collection}</Text>, copy: collection },
            { label: t('fields.operation'), value: <Text>{operation}</Text> },
            { label: t('fields.user'), value: uid && <Text code>{uid}</Text>, copy: uid },
            { label: t('fields.reason'), value: <Text lines>{reason}</Text> },
            request,
          ]}
        />
      );
    }
    case 'audit': {
      const { by, from, action, target, outcome, detail } = record.entry;
      return (
        <Facts
          facts={[
            at,
            { label: t('fields.by'), value: <Person by={by} /> },
            { label: t('fields.from'), value: from && <Text code>{from}</Text> },
            { label: t('fields.action'), value: <Text code>{action}</Text> },
            { label: t('fields.target'), value: target && <Text>{target}</Text>, copy: target },
            { label: t('fields.outcome'), value: <Text code>{outcome}</Text> },
            { label: t('fields.detail'), value: detail && <Text>{detail}</Text> },
            request,
          ]}
        />
      );
    }
    case 'event': {
      const { kind, node, group, detail, env } = record.entry;
      return (
        <Facts
          facts={[
            at,
            { label: t('fields.kind'), value: <Text code>{kind}</Text> },
            { label: t('fields.noticedBy'), value: node },
            { label: t('fields.group'), value: group },
            { label: t('fields.env'), value: env && <Text>{env}</Text> },
            { label: t('fields.detail'), value: detail && <Text>{detail}</Text> },
          ]}
        />
      );
    }
  }
}
