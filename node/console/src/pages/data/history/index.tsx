// The history of a collection: who changed its documents, and the way to undo that.
//
// | file | has |
// |---|---|
// | `OperationTable` | the operations of the collection |
// | `DocumentChanges` | the changes of one document, for its panel |
// | `undo/` | the dialog that previews and runs an undo |
import { CalendarClock, History, RotateCw } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Space, Toolbar } from '@/app/Page';
import { usePlace } from '@/app/place';
import { oneOf, text, useUrlState } from '@/app/urlState';
import { Button, IconButton } from '@/ui/Button';
import { Choice } from '@/ui/Choice';
import { ComboBox } from '@/ui/ComboBox';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Progress, Skeleton } from '@/ui/Progress';
import { useSettled } from '@/ui/useSettled';
import tab from '../tools.module.css';
import { useSample } from '../useSample';
import styles from './history.module.css';
import { OperationTable } from './OperationTable';
import { OriginFields } from './Origin';
import { Reach } from './Reach';
import { LIMIT_MAX, SEARCH_MS } from './search';
import { PeriodDialog } from './undo/PeriodDialog';
import { ofOperation, type Subject } from './undo/subject';
import { UndoDialog } from './undo/UndoDialog';

const VIEW = { order: oneOf('newest', 'largest'), field: text(), origin: text() };
const LIMIT_FIRST = 50;

export default function HistoryTab({ collection }: { collection: string }) {
  const { t } = useTranslation(['history', 'common']);
  const { env } = usePlace();
  const [view, setView] = useUrlState(VIEW);
  const [limit, setLimit] = useState(LIMIT_FIRST);
  const [isChoosingPeriod, setChoosingPeriod] = useState(false);
  const [undoing, setUndoing] = useState<Subject>();
  const field = useSettled(view.field).trim();
  const origin = useSettled(view.origin);

  const newest = { env, collection, origin: '', field: '', largest: false, limit: LIMIT_FIRST };
  const request = { ...newest, origin, field, largest: view.order === 'largest', limit };
  const options = { staleMs: 0, keepLast: true, timeoutMs: SEARCH_MS };
  const { data, error, isPlaceholderData, refetch } = useCall('History/ListOperations', request, options);
  // Suggestions must not vanish while a name is being typed, which matches nothing yet.
  const seen = [...(useCall('History/ListOperations', newest).data?.operations ?? []), ...(data?.operations ?? [])];
  const origins = seen.map((one) => one.origin);
  const fields = new Set([...useSample(collection).fields.map(({ id }) => id), ...seen.flatMap((one) => one.fields)]);
  fields.delete('_id');

  const list = () => {
    if (error) return <ErrorNote error={error} onRetry={refetch} />;
    if (!data) return <Skeleton lines={6} />;
    const { operations, reachMs } = data;
    const isFiltered = Boolean(field || origin);
    return (
      <>
        {isPlaceholderData ? <Progress label={t('searching')} /> : <Reach ms={reachMs} />}
        {operations.length ? (
          <OperationTable operations={operations} field={field} onUndo={(one) => setUndoing(ofOperation(one))} />
        ) : (
          <EmptyState
            icon={History}
            title={t(isFiltered ? 'noMatch' : 'empty')}
            actions={isFiltered && <Button onPress={() => setView({ field: '', origin: '' })}>{t('showAll')}</Button>}
          >
            {t(isFiltered ? 'noMatchText' : 'emptyText')}
          </EmptyState>
        )}
        {operations.length >= LIMIT_MAX ? (
          <p className={tab.hint}>{t('listFull', { count: LIMIT_MAX })}</p>
        ) : (
          operations.length >= limit && (
            <div>
              <Button onPress={() => setLimit(Math.min(limit * 5, LIMIT_MAX))}>{t('showMore')}</Button>
            </div>
          )
        )}
      </>
    );
  };

  return (
    <div className={tab.tab}>
      <p className={tab.lead}>{t('lead')}</p>
      <Toolbar>
        <Choice
          label={t('order.label')}
          value={view.order}
          onChange={(order) => setView({ order })}
          options={[
            { id: 'newest', label: t('order.newest') },
            { id: 'largest', label: t('order.largest') },
          ]}
        />
        <div className={styles.filters}>
          <ComboBox
            code
            hideLabel
            label={t('field')}
            placeholder={t('anyField')}
            value={view.field}
            onChange={(typed) => setView({ field: typed })}
            suggestions={[...fields].map((id) => ({ id }))}
          />
          <OriginFields
            hideLabels
            none={t('origin.any')}
            known={origins}
            value={view.origin}
            onChange={(chosen) => setView({ origin: chosen })}
          />
        </div>
        <Space>
          <IconButton icon={RotateCw} label={t('common:refresh')} onPress={() => void refetch()} />
          {data && (
            <Button icon={CalendarClock} onPress={() => setChoosingPeriod(true)}>
              {t('period.open')}
            </Button>
          )}
        </Space>
      </Toolbar>
      {list()}
      {isChoosingPeriod && data && (
        <PeriodDialog
          collection={collection}
          origin={view.origin}
          known={origins}
          reachMs={data.reachMs}
          onChosen={setUndoing}
          onClose={() => setChoosingPeriod(false)}
        />
      )}
      {undoing && <UndoDialog collection={collection} subject={undoing} onClose={() => setUndoing(undefined)} />}
    </div>
  );
}
