import { useEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { queryClient } from '@/api/hooks';
import type { StoredFile } from '@/api/types';
import { useErrorText } from '@/ui/errorText';
import { useFormat } from '@/ui/format';
import { CHANGED } from './changes';
import { type Outcome, runMany } from './runMany';

/** Files that could not be changed of which an error tells the names. */
const NAMES_MAX = 5;

/** Has the page look again at what it shows of files. */
export async function refreshFiles(): Promise<void> {
  await Promise.all(CHANGED.map((method) => queryClient.invalidateQueries({ queryKey: [method] })));
}

export interface Many {
  /** How far it is, while it is under way. */
  progress: { value: number; detail: string } | undefined;
  /** Changes all `files`. Throws an error that names those with which it did not work. */
  run: (files: readonly StoredFile[], change: (file: StoredFile) => Promise<unknown>) => Promise<Outcome<StoredFile>>;
}

/** Changes many files, as long as the component is there. */
export function useMany(): Many {
  const { t } = useTranslation('files');
  const format = useFormat();
  const errorText = useErrorText();
  const [progress, setProgress] = useState<Many['progress']>();
  const controller = useRef<AbortController>(undefined);
  useEffect(() => () => controller.current?.abort(), []);

  const run: Many['run'] = async (files, change) => {
    const own = new AbortController();
    controller.current = own;
    const tell = (finished: number) =>
      setProgress({
        value: finished / Math.max(files.length, 1),
        detail: t('ofAll', { done: format.number(finished), all: format.number(files.length) }),
      });
    tell(0);
    const outcome = await runMany(files, change, { signal: own.signal, onProgress: tell });
    setProgress(undefined);
    await refreshFiles();
    const { failed } = outcome;
    if (!failed.length) return outcome;
    const lines = failed.slice(0, NAMES_MAX).map(({ item, error }) => `${item.path}: ${errorText(error)}`);
    throw new Error([t('notAll', { count: failed.length, number: format.number(failed.length) }), ...lines].join('\n'));
  };
  return { progress, run };
}
