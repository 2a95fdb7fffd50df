import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { Checkbox, Select } from '@/ui/fields';
import { selectedCount } from '@/ui/grid/selection';
import { saveFile } from '@/ui/saveFile';
import { type Control, type Outcome, startTask } from '../tasks';
import { type ExportColumn, exportLines, exportTable, FORMATS, type Format } from './exportDocuments';
import { problemText } from './problem';
import { openSink, type Sink } from './sink';
import type { Chosen } from './walk';

export interface ExportDialogProps {
  chosen: Chosen;
  /** Documents that match; a lower bound while nobody knows. */
  count: number;
  averageBytes: number;
  /** The columns that are shown, in their order. */
  columns: readonly ExportColumn[];
  onClose: () => void;
}

/** Asks how documents are to be written, and begins with it. */
export function ExportDialog({ chosen, count, averageBytes, columns, onClose }: ExportDialogProps) {
  const { t } = useTranslation('data');
  const [format, setFormat] = useState<Format>('jsonl');
  const [onlyShown, setOnlyShown] = useState(false);
  const total = selectedCount(chosen.selection, count);
  const { collection = '' } = chosen.find;
  const name = `${collection}.${format === 'excel' ? 'csv' : format}`;
  const what = { chosen, total, averageBytes };

  const writeLines = async (sink: Sink, control: Control): Promise<Outcome> => {
    const documents = await exportLines(what, sink, control);
    if (control.signal.aborted) {
      await sink.abort();
      return { text: t('export.stopped') };
    }
    await sink.close();
    return { text: t('export.done', { count: documents }) };
  };
  const writeTable = async (control: Control): Promise<Outcome> => {
    try {
      const { file, documents, notes } = await exportTable(what, format, onlyShown ? columns : [], control);
      saveFile(name, file);
      return { text: [t('export.done', { count: documents }), ...notes.map(problemText)].join(' · ') };
    } catch (error) {
      if (control.signal.aborted) return { text: t('export.stopped') };
      throw error;
    }
  };
  const start = async () => {
    onClose();
    const task = { env: chosen.env, collection, label: t('export.label', { name }) };
    if (format !== 'jsonl') return startTask(task, writeTable);
    const sink = await openSink(name, total * averageBytes);
    if (sink) await startTask(task, (control) => writeLines(sink, control));
  };

  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={t('export.title', { count: total })}
      actions={
        <Button kind="primary" onPress={() => void start()}>
          {t('export.action')}
        </Button>
      }
    >
      <Select
        label={t('export.format')}
        value={format}
        onChange={setFormat}
        options={FORMATS.map((id) => ({ id, label: t(`export.formats.${id}`) }))}
        hint={format === 'jsonl' ? t('export.whole') : t(format === 'csv' ? 'export.unguarded' : 'export.table')}
      />
      {format !== 'jsonl' && (
        <Checkbox isSelected={onlyShown} onChange={setOnlyShown}>
          {t('export.columns', { count: columns.length })}
        </Checkbox>
      )}
    </Dialog>
  );
}
