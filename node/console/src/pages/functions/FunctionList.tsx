import { Plus, Upload, Zap } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { RANGES } from '@/api/series';
import { useAccess } from '@/app/access';
import { CountedSince } from '@/app/CountedSince';
import { Page, Space, Toolbar } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { useShortcut } from '@/app/shortcuts';
import { flag, oneOf, text, useUrlState } from '@/app/urlState';
import HostNotes from '@/pages/doctor/HostNotes';
import { lacksOf } from '@/pages/doctor/lacks';
import { Button } from '@/ui/Button';
import { Choice } from '@/ui/Choice';
import { CopyAs } from '@/ui/Copy';
import { useClock } from '@/ui/clock';
import { DropArea } from '@/ui/DropArea';
import { SearchField } from '@/ui/fields';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { useFunctionColumns } from './columns';
import { DeadLettersNote } from './DeadLetters';
import { NewFunction } from './NewFunction';
import { PausedNote } from './PausedNote';
import { rowsOf, SORT_KEYS, type SortKey } from './rows';
import { type Picked, pickedIn } from './upload/picked';
import { UploadDialog } from './upload/UploadDialog';

const VIEW = { filter: text(), span: oneOf('hour', 'day'), sort: oneOf(...SORT_KEYS), down: flag() };
const DAY_MS = 24 * 3600 * 1000;
const MINUTE_MS = 60_000;
const FRESH_MS = 10_000;

type Front = { kind: 'new' } | { kind: 'upload'; picked?: Promise<Picked> };

/** All functions of an environment, with what they have been doing. */
export function FunctionList() {
  const { t } = useTranslation(['functions', 'common']);
  const { env } = usePlace();
  const { can, whyNot } = useAccess();
  const [view, setView] = useUrlState(VIEW);
  const [front, setFront] = useState<Front>();
  const refusal = whyNot('function.change');
  useShortcut('n', t('new'), () => !refusal && setFront({ kind: 'new' }));

  const now = useClock(MINUTE_MS);
  const seesFigures = can('data.read');
  const sinceMs = view.span === 'day' ? now - DAY_MS : 0;
  const functions = useCall('Functions/List', { env }, { everyMs: FRESH_MS });
  const figures = useCall('Insight/FunctionFigures', seesFigures ? { env, sinceMs } : undefined, {
    everyMs: FRESH_MS,
    keepLast: true,
  });
  const sortBy = (sort: SortKey) =>
    // Names are looked up from the beginning, of figures the largest matter.
    setView({ sort, down: view.sort === sort ? !view.down : sort !== 'name' });
  const columns = useFunctionColumns({ seesFigures, sort: view.sort, isDown: view.down, sortBy });
  const order = { filter: view.filter, sort: view.sort, isDown: view.down };
  const rows = rowsOf(functions.data?.functions ?? [], figures.data?.functions ?? [], order);

  const create = (
    <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={() => setFront({ kind: 'new' })}>
      {t('new')}
    </Button>
  );
  return (
    <Page
      title={t('title')}
      actions={
        <>
          <CopyAs of={{ method: 'Functions/List', request: { env } }} />
          <Button small shrinks icon={Upload} whyNot={refusal} onPress={() => setFront({ kind: 'upload' })}>
            {t('common:upload')}
          </Button>
          {create}
        </>
      }
    >
      <PausedNote env={env} />
      <DeadLettersNote env={env} />
      <DropArea
        label={t('upload.here')}
        isDisabled={refusal !== undefined}
        onDrop={(transfer) => setFront({ kind: 'upload', picked: pickedIn(transfer) })}
      >
        <Toolbar>
          <SearchField isPageFilter label={t('find')} value={view.filter} onChange={(filter) => setView({ filter })} />
          <Space />
          {seesFigures && (
            <Choice
              label={t('span')}
              value={view.span}
              onChange={(span) => setView({ span })}
              options={[
                { id: 'hour', label: t('common:lastHour') },
                { id: 'day', label: t('common:lastDay') },
              ]}
            />
          )}
        </Toolbar>
        <Troubles />
        {seesFigures && rows.length > 0 && <CountedSince fromMs={now - RANGES[view.span]} />}
        {figures.error && <ErrorNote error={figures.error} onRetry={figures.refetch} />}
        {functions.error && !functions.data ? (
          <ErrorNote error={functions.error} onRetry={functions.refetch} />
        ) : functions.isPending ? (
          <Skeleton lines={6} />
        ) : functions.data?.functions.length ? (
          <Table
            label={t('title')}
            columns={columns}
            rows={rows}
            rowKey={({ info }) => info.name}
            onOpen={({ info }) => go(['functions', info.name])}
            empty={<EmptyState title={t('noneFound', { filter: view.filter })} />}
          />
        ) : (
          <EmptyState
            icon={Zap}
            title={t('none')}
            snippet={`yunbase fn new hello\nyunbase fn deploy cloudfunctions/hello --env ${env}`}
            actions={create}
          >
            {t('noneText')}
          </EmptyState>
        )}
      </DropArea>
      {front?.kind === 'new' && <NewFunction env={env} onClose={() => setFront(undefined)} />}
      {front?.kind === 'upload' && <UploadDialog env={env} picked={front.picked} onClose={() => setFront(undefined)} />}
    </Page>
  );
}

/** Nodes that cannot run functions, and what their hosts lack. */
function Troubles() {
  const { t } = useTranslation('functions');
  const { data } = useCall('Cluster/Status', {});
  const nodes = data?.nodes ?? [];
  const troubled = nodes.filter((node) => node.functions?.problem);
  return (
    <>
      {troubled.map(({ id, functions }) => (
        <Note key={id} tone="warn">
          {t('trouble', { node: id })} <Text>{functions?.problem ?? ''}</Text>
        </Note>
      ))}
      <HostNotes lacks={lacksOf(nodes)} />
    </>
  );
}
