import { RotateCw, ScrollText } from 'lucide-react';
import { useMemo } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import type { AuditEntry } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { go } from '@/app/place';
import { Badge } from '@/ui/Badge';
import { IconButton } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { DateTime, RelativeTime } from '@/ui/figures';
import { ColumnsButton } from '@/ui/grid/ColumnsButton';
import { type Column, useColumnLayout } from '@/ui/grid/columns';
import { DataGrid } from '@/ui/grid/DataGrid';
import { useGrowingRows } from '@/ui/grid/growingRows';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { useSettled } from '@/ui/useSettled';
import { Closed } from '../Closed';
import { useActText } from './acts';
import styles from './audit.module.css';
import { EntryPanel } from './EntryPanel';
import { ExportButton } from './ExportButton';
import { type ReadAudit, readBack } from './entries';
import { Filters } from './Filters';
import { Person } from './Person';
import { commandOf, useAuditView, useFilter, useLogOwner } from './view';

const read: ReadAudit = (request, signal) => call('Audit/ReadAudit', request, { signal });
const idOf = ({ id }: AuditEntry) => id;
/** There two columns have room: when, and what was done. */
const isPhone = innerWidth < 560;

/** Who did what, when, from where, and what came of it. */
export function AuditLog({ openId }: { openId: string | undefined }) {
  const { t } = useTranslation('access');
  const { whyNot } = useAccess();
  const refusal = whyNot(useLogOwner() ? 'audit.view' : 'cluster.audit');
  return (
    <div className={styles.list}>
      {refusal ? (
        <>
          <Filters people={[]} />
          <Closed reason={refusal} />
        </>
      ) : (
        <Entries label={t('tabs.audit')} openId={openId} />
      )}
    </div>
  );
}

function Entries({ label, openId }: { label: string; openId: string | undefined }) {
  const { t } = useTranslation(['access', 'common']);
  const env = useLogOwner();
  const [{ by }] = useAuditView();
  const filter = useFilter(useSettled(by));
  const rows = useGrowingRows(JSON.stringify(filter), readBack(read, filter));
  const layout = useColumnLayout('audit', useColumns());
  const people = useMemo(() => [...new Set(rows.rows.map((entry) => entry.by))].sort(), [rows.rows]);
  return (
    <>
      <Filters people={people}>
        <ColumnsButton layout={layout} />
        <CopyAs of={{ method: 'Audit/ReadAudit', request: filter, cli: commandOf(filter) }} />
        <ExportButton filter={filter} />
        <IconButton small icon={RotateCw} label={t('common:refresh')} onPress={rows.refresh} />
      </Filters>
      {Boolean(rows.error) && <ErrorNote error={rows.error} onRetry={rows.goOn} />}
      <DataGrid
        label={label}
        rows={rows}
        rowKey={idOf}
        layout={layout}
        openKey={openId}
        onOpen={({ id }) => go(['access', 'audit', id], { keepsView: true })}
        empty={
          rows.isDone && (
            <EmptyState icon={ScrollText} title={t('audit.nothing')}>
              {t('audit.nothingText')}
            </EmptyState>
          )
        }
      />
      {openId && <EntryPanel key={openId} env={env} id={openId} />}
    </>
  );
}

function useColumns(): Column<AuditEntry>[] {
  const { t } = useTranslation('access');
  const actText = useActText();
  return useMemo(() => {
    const who: Column<AuditEntry> = { id: 'by', title: t('audit.who'), width: 130, render: ({ by }) => <Person by={by} /> };
    const what: Column<AuditEntry> = { id: 'action', title: t('audit.what'), width: isPhone ? 208 : 180, render: actText };
    return [
      {
        id: 'at',
        title: t('audit.when'),
        width: isPhone ? 118 : 185,
        render: ({ id, atMs }) => (
          <Link to={['access', 'audit', id]} keepsView tabIndex={-1}>
            {isPhone ? <RelativeTime ms={atMs} /> : <DateTime ms={atMs} />}
          </Link>
        ),
      },
      ...(isPhone ? [what, who] : [who, what]),
      { id: 'target', title: t('audit.target'), width: 190, render: ({ target }) => <Text>{target}</Text> },
      { id: 'outcome', title: t('audit.outcome'), width: 180, render: ({ outcome }) => <Outcome of={outcome} /> },
      { id: 'from', title: t('audit.from'), width: 115, render: ({ from }) => <Text>{from}</Text> },
      { id: 'detail', title: t('audit.detail'), width: 200, render: ({ detail }) => <Text>{detail}</Text> },
      {
        id: 'request',
        title: t('audit.request'),
        width: 220,
        isHidden: true,
        render: ({ requestId }) => <Text code>{requestId}</Text>,
      },
    ];
  }, [t, actText]);
}

/** Whether it was done, or why not. */
export function Outcome({ of }: { of: string }) {
  const { t } = useTranslation('access');
  if (of === 'ok') return <Badge tone="ok">{t('audit.done')}</Badge>;
  return (
    <Badge tone="danger">
      <Text>{of}</Text>
    </Badge>
  );
}
