import { useTranslation } from 'react-i18next';
import type { FunctionInfo, SourceFile } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { integer, text, useUrlState } from '@/app/urlState';
import { useSource } from '../deploy';
import { fileOf } from '../logs/stack';
import type { Difference } from './compare';
import { changesOf, type Draft, draftOf, filesOf, isUnchanged } from './draft';
import { keepDraft, useDraft } from './drafts';

const VIEW = { file: text(), version: integer(), line: integer() };

export interface Code {
  source: ReturnType<typeof useSource>;
  /** The files with what was changed of them; undefined while they are not here. */
  draft: Draft | undefined;
  files: readonly SourceFile[];
  changes: readonly Difference[];
  /** The file that is open. */
  open: SourceFile | undefined;
  /** The line of that file to which a stack has led; 0 = none. */
  line: number;
  show: (file: string) => void;
  /** The earlier version that is shown; undefined = the live one. */
  earlier: number | undefined;
  showLive: () => void;
  /** Why nothing can be changed. */
  refusal: string | undefined;
  edit: (change: (draft: Draft) => Draft) => void;
  discard: () => void;
}

/** The files of a function that are shown: those of the live version with the unsaved changes, or those of an earlier one. */
export function useCode(env: string, info: FunctionInfo): Code {
  const { t } = useTranslation(['functions', 'common']);
  const { whyNot } = useAccess();
  const [view, setView] = useUrlState(VIEW);
  const { name, version: live } = info;
  const kept = useDraft(env, name);
  const earlier = view.version > 0 && view.version !== live?.number ? view.version : undefined;
  const own = earlier ? undefined : kept;
  const source = useSource(env, name, earlier ?? own?.base ?? live?.number);
  const draft = own ?? (source.data && draftOf(source.data.number, source.data.files));
  const files = draft ? filesOf(draft) : [];
  const refusal = earlier ? t('code.earlier') : whyNot('function.change');
  const named = fileOf(files, view.file);
  return {
    source,
    draft,
    files,
    changes: draft && !isUnchanged(draft) ? changesOf(draft) : [],
    open: named ?? firstFile(files, live?.config?.handler ?? ''),
    line: named ? view.line : 0,
    show: (file) => setView({ file, line: 0 }),
    earlier,
    showLive: () => setView({ version: 0, line: 0 }),
    refusal,
    edit: (change) => {
      if (draft && !refusal) keepDraft(env, name, change(draft));
    },
    discard: () => {
      keepDraft(env, name, undefined);
      notify(t('code.discarded'), { label: t('common:undo'), onPress: () => keepDraft(env, name, own) });
    },
  };
}

/** The file with the handler, which is where most people want to begin. */
function firstFile(files: readonly SourceFile[], handler: string): SourceFile | undefined {
  const module = handler.slice(0, handler.lastIndexOf('.'));
  return files.find(({ path }) => path.replace(/\.[cm]?js$/, '') === module) ?? files.find((file) => file.text !== undefined);
}
