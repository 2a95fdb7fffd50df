import { ArrowDown, ArrowUp, Download, Gauge, Pencil, Plus, RotateCw, Trash2, Upload, X } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { OperationInput } from '@/api/database';
import { useAccess } from '@/app/access';
import { Space, Toolbar } from '@/app/Page';
import { usePlace } from '@/app/place';
import { Button, IconButton } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { ColumnsButton } from '@/ui/grid/ColumnsButton';
import type { ColumnLayout } from '@/ui/grid/columns';
import { NOTHING, type Selection, selectedCount } from '@/ui/grid/selection';
import { Text } from '@/ui/Text';
import type { Value } from '@/values/value';
import styles from './documents.module.css';
import { isByDistance, type Query, type SortKey } from './query';
import type { Documents } from './useDocuments';

/** Documents that a copied query asks for. */
const COPIED_LIMIT = 20;

export interface DocumentToolbarProps {
  documents: Documents;
  query: Query;
  find: OperationInput<'find'>;
  layout: ColumnLayout<Value>;
  selection: Selection;
  onSelect: (selection: Selection) => void;
  onClearSort: () => void;
  onOpen: (what: 'new' | 'import' | 'export' | 'explain' | 'update') => void;
  onRemove: () => void;
}

/** How many documents there are, in which order, and what can be done with them or with those that are chosen. */
export function DocumentToolbar({
  documents: { count, isCounted, refresh },
  query,
  find,
  layout,
  selection,
  onSelect,
  onClearSort,
  onOpen,
  onRemove,
}: DocumentToolbarProps) {
  const { t } = useTranslation(['data', 'common', 'ui']);
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const reason = whyNot('data.write');
  const chosen = selectedCount(selection, count);
  // Such a query brings only the nearest ones, and one cannot go on after them.
  const noWhole = (selection.all || !chosen) && isByDistance(query.filter) ? t('byDistance') : undefined;
  const exportButton = (
    <Button small icon={Download} whyNot={noWhole} onPress={() => onOpen('export')}>
      {t('export.action')}
    </Button>
  );

  if (chosen > 0) {
    return (
      <Toolbar>
        <strong className={styles.count} role="status">
          {t(isCounted || !selection.all ? 'chosen' : 'chosenAtLeast', { count: chosen })}
        </strong>
        <IconButton small icon={X} label={t('chooseNone')} onPress={() => onSelect(NOTHING)} />
        <Space>
          <Button small icon={Pencil} whyNot={reason ?? noWhole} onPress={() => onOpen('update')}>
            {t('update.open')}
          </Button>
          {exportButton}
          <Button small kind="danger" icon={Trash2} whyNot={reason ?? noWhole} onPress={onRemove}>
            {t('common:delete')}
          </Button>
        </Space>
      </Toolbar>
    );
  }
  return (
    <Toolbar>
      <span className={styles.count} role="status">
        {!isCounted && !count ? t('ui:loading') : t(isCounted ? 'count' : 'countAtLeast', { count })}
      </span>
      <IconButton small icon={RotateCw} label={t('common:refresh')} onPress={refresh} />
      {query.sort.length > 0 ? <Order sort={query.sort} onClear={onClearSort} /> : <Space />}
      <span className={styles.tools}>
        <ColumnsButton layout={layout} />
        <Button small shrinks kind="quiet" icon={Gauge} onPress={() => onOpen('explain')}>
          {t('explain')}
        </Button>
        <CopyAs of={{ method: 'Data/Execute', request: { env, find: { ...find, limit: COPIED_LIMIT } } }} />
        <Button small icon={Upload} whyNot={reason} onPress={() => onOpen('import')}>
          {t('import.action')}
        </Button>
        {exportButton}
      </span>
      <Button small kind="primary" icon={Plus} whyNot={reason} onPress={() => onOpen('new')}>
        {t('newDocument')}
      </Button>
    </Toolbar>
  );
}

/** By which fields the documents are ordered. */
function Order({ sort, onClear }: { sort: readonly SortKey[]; onClear: () => void }) {
  const { t } = useTranslation('data');
  return (
    <span className={styles.order}>
      <span className={styles.keys}>
        <span className="visually-hidden">{t('orderedBy')}</span>
        {sort.map(({ path, isDown }) => (
          <span key={path} className={styles.key}>
            <Text code>{path}</Text>
            {isDown ? <ArrowDown aria-label={t('descending')} /> : <ArrowUp aria-label={t('ascending')} />}
          </span>
        ))}
        <IconButton small icon={X} label={t('clearOrder')} onPress={onClear} />
      </span>
    </span>
  );
}
