import type { CompletionSource } from '@codemirror/autocomplete';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useAccess } from '@/app/access';
import { notifyError } from '@/app/notify';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { JsonEditor } from '@/ui/code/CodeEditor';
import { toText } from '@/values/text';
import type { Value } from '@/values/value';
import { changeWhole } from '../change';
import styles from '../documents.module.css';
import { readDocument } from '../documentText';
import type { Edit } from '../useSave';

/** What somebody has begun to write, and the version that he has seen. */
export interface Draft {
  seen: Value;
  text: string;
}

export interface DocumentJsonProps {
  document: Value;
  /** Kept while other documents are looked at. */
  drafts: Map<string, Draft>;
  id: string;
  save: (edit: Edit) => Promise<void>;
  complete: CompletionSource;
}

/** A whole document as JSON with its types. */
export function DocumentJson({ document, drafts, id, save, complete }: DocumentJsonProps) {
  const { t } = useTranslation(['data', 'common']);
  const { whyNot } = useAccess();
  const [draft, setShown] = useState(drafts.get(id));
  const [isPending, setPending] = useState(false);
  const setDraft = (next: Draft | undefined) => {
    if (next) drafts.set(id, next);
    else drafts.delete(id);
    setShown(next);
  };
  const reason = whyNot('data.write');
  const change = (text: string) => {
    const seen = draft?.seen ?? document;
    setDraft(text === toText(seen) ? undefined : { seen, text });
  };

  const submit = async () => {
    if (!draft || isPending || reason) return;
    let wanted: Value;
    try {
      wanted = readDocument(draft.text);
    } catch (problem) {
      notifyError(problem);
      return;
    }
    setPending(true);
    await save({
      seen: draft.seen,
      change: (seen) => changeWhole(seen, wanted),
      onSaved: () => setDraft(undefined),
      onConflict: (theirs) => setDraft({ ...draft, seen: theirs }),
      onDiscard: () => setDraft(undefined),
    });
    setPending(false);
  };

  return (
    <>
      <JsonEditor
        label={t('panel.json')}
        value={draft?.text ?? toText(document)}
        onChange={change}
        onSave={() => void submit()}
        complete={complete}
        isReadOnly={reason !== undefined}
      />
      <div className={styles.panelActions}>
        <Button
          kind="primary"
          isPending={isPending}
          whyNot={reason ?? (draft ? undefined : t('panel.unchanged'))}
          onPress={() => void submit()}
        >
          {t('common:save')}
        </Button>
        {draft && <Button onPress={() => setDraft(undefined)}>{t('panel.discard')}</Button>}
        {draft && <Badge tone="warn">{t('common:unsaved')}</Badge>}
      </div>
    </>
  );
}
