import { FileUp } from 'lucide-react';
import { useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { newOperation } from '@/api/operation';
import type { Triggers } from '@/api/transport';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { DropArea } from '@/ui/DropArea';
import { Select } from '@/ui/fields';
import { EmptyState } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { TriggerChoice } from '../TriggerChoice';
import { startTask } from '../tasks';
import { importFile, triggersRequest } from './importFile';
import { Preview } from './Preview';
import { ReadingOptions } from './ReadingOptions';
import type { Options, Source } from './rows';
import { usePreview } from './usePreview';
import { POLICIES, type Policy } from './write';

export interface ImportDialogProps {
  collection: string;
  /** A file that was dropped onto the page. */
  file?: File | undefined;
  onClose: () => void;
}

/** Asks for a file, shows what it has, and begins to import it. */
export function ImportDialog({ collection, file: dropped, onClose }: ImportDialogProps) {
  const { t } = useTranslation('data');
  const { env } = usePlace();
  const picker = useRef<HTMLInputElement>(null);
  const sourceOf = (file: File, conflict: Policy = 'reject'): Source => {
    // Without it, dates would be read in the time zone of the node.
    const timezone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    return { env, file, options: { collection, conflict, local_timezone: timezone } };
  };
  const [source, setSource] = useState(dropped && sourceOf(dropped));
  const policy = source?.options.conflict as Policy;
  const previewed = usePreview(source);
  const isChecked = previewed?.of === source && previewed?.findings !== undefined;
  const [choice, setChoice] = useState<Triggers>();
  const triggers =
    useCall('Bulk/CheckTriggers', source && triggersRequest({ env, collection, policy }, 'run')).data?.triggers ?? [];
  const whyNot = () => {
    if (!isChecked) return t(source ? 'import.previewFirst' : 'import.fileFirst');
    return triggers.length && !choice ? t('triggers.chooseFirst') : undefined;
  };

  const pick = (next: File | undefined) => next && setSource(sourceOf(next, policy));
  const setOptions = (options: Options) => source && setSource({ ...source, options });
  const start = () => {
    const key = previewed?.importKey;
    if (!source || !key) return;
    onClose();
    void startTask({ env, collection, label: t('import.label', { name: source.file.name }) }, (control) =>
      importFile(source, key, { env, collection, policy, operation: newOperation(), triggers: choice }, control),
    );
  };

  return (
    <Dialog
      isOpen
      onClose={onClose}
      width={source ? 'medium' : 'narrow'}
      title={t('import.title', { collection })}
      actions={
        <>
          <Button kind="primary" whyNot={whyNot()} onPress={start}>
            {t('import.action')}
          </Button>
          {source && <Button onPress={() => picker.current?.click()}>{t('import.otherFile')}</Button>}
        </>
      }
    >
      <input
        ref={picker}
        type="file"
        hidden
        aria-label={t('import.file')}
        accept=".json,.jsonl,.ndjson,.csv,.tsv,.txt,.xlsx,.bson,.gz"
        onChange={({ target }) => {
          pick(target.files?.[0]);
          // Otherwise choosing the same file again, after it was corrected, would be no change.
          target.value = '';
        }}
      />
      {source ? (
        <>
          {previewed ? (
            <Preview
              previewed={previewed}
              types={(source.options.types as readonly string[] | undefined) ?? []}
              onInfer={() => setOptions({ ...source.options, infer_types: true })}
              onTypes={(types) => setOptions({ ...source.options, types })}
            />
          ) : (
            <Skeleton />
          )}
          <ReadingOptions options={source.options} onChange={setOptions} isTable={previewed?.findings?.columns.length !== 0} />
          <Select
            label={t('import.policy')}
            value={policy}
            onChange={(conflict) => setOptions({ ...source.options, conflict })}
            options={POLICIES.map((id) => ({ id, label: t(`import.policies.${id}`) }))}
          />
          <TriggerChoice triggers={triggers} value={choice} onChange={setChoice} />
        </>
      ) : (
        <DropArea label={t('import.drop')} onDrop={(transfer) => pick(transfer.files[0])}>
          <EmptyState
            icon={FileUp}
            title={t('import.choose')}
            actions={
              <Button kind="primary" onPress={() => picker.current?.click()}>
                {t('import.file')}
              </Button>
            }
          >
            {t('import.kinds')}
          </EmptyState>
        </DropArea>
      )}
    </Dialog>
  );
}
