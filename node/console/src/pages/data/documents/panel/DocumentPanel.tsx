import type { CompletionSource } from '@codemirror/autocomplete';
import { Braces, CopyPlus, Ellipsis, Trash2 } from 'lucide-react';
import { useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useDatabase } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { usePlace } from '@/app/place';
import { IconButton } from '@/ui/Button';
import { Choice } from '@/ui/Choice';
import { CopyButton } from '@/ui/Copy';
import { Menu } from '@/ui/Menu';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { SidePanel } from '@/ui/SidePanel';
import { Text } from '@/ui/Text';
import { summary, toText } from '@/values/text';
import { decode, type Value } from '@/values/value';
import { DocumentChanges } from '../../history/DocumentChanges';
import type { Subject } from '../../history/undo/subject';
import { UndoDialog } from '../../history/undo/UndoDialog';
import styles from '../documents.module.css';
import { readId } from '../id';
import { findById } from '../query';
import type { Edit } from '../useSave';
import { DocumentJson, type Draft } from './DocumentJson';
import { DocumentTree } from './DocumentTree';

export type PanelForm = 'tree' | 'json' | 'history';

export interface DocumentPanelProps {
  collection: string;
  /** As in the address. */
  id: string;
  form: PanelForm;
  onForm: (form: PanelForm) => void;
  drafts: Map<string, Draft>;
  complete: CompletionSource;
  save: (edit: Edit) => Promise<void>;
  onFilter: (path: string, value: Value) => void;
  onDuplicate: (document: Value) => void;
  onRemove: (document: Value) => void;
  /** An undo may have changed any document. */
  onUndone: () => void;
  onClose: () => void;
}

/** One document beside the grid. */
export function DocumentPanel(props: DocumentPanelProps) {
  const { collection, id, form, onForm, onDuplicate, onRemove, onUndone, onClose, ...tools } = props;
  const { t } = useTranslation(['data', 'common']);
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const ownId = useMemo(() => readId(id), [id]);
  const { data, dataUpdatedAt, error, refetch } = useDatabase(env, 'find', findById(collection, ownId));
  const found = data?.documents[0];
  const document = useMemo(() => found && decode(found), [found]);
  const reason = whyNot('data.write');
  const idText = summary(ownId, Number.POSITIVE_INFINITY);
  const [undoing, setUndoing] = useState<Subject>();

  return (
    <SidePanel
      isWide
      title={<Text code>{idText}</Text>}
      onClose={onClose}
      tools={
        <>
          <CopyButton text={idText} label={t('common:copyId')} />
          {document && (
            <>
              <CopyButton icon={Braces} text={toText(document)} label={t('panel.copyJson')} />
              <Menu
                label={t('common:actions')}
                groups={[
                  [
                    {
                      id: 'duplicate',
                      label: t('common:duplicate'),
                      icon: CopyPlus,
                      whyNot: reason,
                      onAction: () => onDuplicate(document),
                    },
                  ],
                  [
                    {
                      id: 'delete',
                      label: t('common:delete'),
                      icon: Trash2,
                      isDanger: true,
                      whyNot: reason,
                      onAction: () => onRemove(document),
                    },
                  ],
                ]}
              >
                <IconButton small icon={Ellipsis} label={t('common:actions')} />
              </Menu>
            </>
          )}
        </>
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={6} />}
      {data && !document && <EmptyState title={t('noDocument')}>{t('noDocumentText')}</EmptyState>}
      {document && (
        <>
          <Choice<PanelForm>
            label={t('panel.form')}
            value={form}
            onChange={onForm}
            options={[
              { id: 'tree', label: t('panel.tree') },
              { id: 'json', label: 'JSON' },
              ...(reason ? [] : [{ id: 'history', label: t('tabs.history') } as const]),
            ]}
          />
          {form === 'json' && <DocumentJson id={id} document={document} {...tools} />}
          {form === 'tree' && (
            <div className={styles.tree}>
              <DocumentTree document={document} {...tools} />
            </div>
          )}
        </>
      )}
      {data && !reason && (form === 'history' || !document) && (
        <DocumentChanges collection={collection} id={ownId} readAtMs={dataUpdatedAt} onUndo={setUndoing} />
      )}
      {undoing && (
        <UndoDialog collection={collection} subject={undoing} onWritten={onUndone} onClose={() => setUndoing(undefined)} />
      )}
    </SidePanel>
  );
}
