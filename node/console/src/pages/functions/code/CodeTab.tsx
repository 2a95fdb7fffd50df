import { FilePlus, GitCompare, Save, Undo2, Upload } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { FunctionInfo } from '@/api/types';
import { Space, Toolbar } from '@/app/Page';
import { useShortcut } from '@/app/shortcuts';
import { Button, IconButton } from '@/ui/Button';
import { DropArea } from '@/ui/DropArea';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { pickedIn } from '../upload/picked';
import { CodeDialogs, type Front } from './CodeDialogs';
import styles from './CodeTab.module.css';
import { remove, revert, write } from './draft';
import { FileTree } from './FileTree';
import { FileView } from './FileView';
import { useCode } from './useCode';
import { useSave } from './useSave';
import { Installed, OtherVersion } from './VersionNotes';

/** The files of the live version, to be changed and saved as the next one; or those of an earlier version, to be read. */
export function CodeTab({ env, info }: { env: string; info: FunctionInfo }) {
  const { t } = useTranslation(['functions', 'common']);
  const [front, setFront] = useState<Front>();
  const code = useCode(env, info);
  const { draft, files, changes, open, refusal, edit, source } = code;
  const saving = useSave(env, info.name, {
    source: source.data,
    onSaved: () => setFront(undefined),
    onConflict: () => setFront({ kind: 'conflict' }),
  });
  const whyNot = refusal ?? (changes.length ? undefined : t('code.nothing'));
  const save = () => {
    if (draft && !whyNot && !saving.isPending) saving.save(draft);
  };
  useShortcut('Mod+s', t('common:save'), save);

  return (
    <DropArea
      label={t('upload.drop', { name: info.name })}
      isDisabled={refusal !== undefined}
      onDrop={(transfer) => setFront({ kind: 'upload', picked: pickedIn(transfer) })}
    >
      <Toolbar>
        <Button small shrinks icon={FilePlus} whyNot={refusal} onPress={() => setFront({ kind: 'add', path: '' })}>
          {t('code.newFile')}
        </Button>
        <Button small shrinks icon={Upload} whyNot={refusal} onPress={() => setFront({ kind: 'upload' })}>
          {t('common:upload')}
        </Button>
        <Space />
        <IconButton small icon={Undo2} label={t('code.discard')} whyNot={whyNot} onPress={code.discard} />
        <Button small icon={GitCompare} whyNot={whyNot} onPress={() => setFront({ kind: 'changes' })}>
          {t('code.changes', { count: changes.length })}
        </Button>
        <Button small kind="primary" icon={Save} isPending={saving.isPending} whyNot={whyNot} onPress={save}>
          {t('common:save')}
        </Button>
      </Toolbar>
      {saving.warnings.map((warning) => (
        <Note key={warning} tone="warn">
          <Text>{warning}</Text>
        </Note>
      ))}
      {info.version && <OtherVersion live={info.version} code={code} onCompare={() => setFront({ kind: 'conflict' })} />}
      {!draft && (source.error ? <ErrorNote error={source.error} onRetry={source.refetch} /> : <Skeleton lines={8} />)}
      {draft && (
        <div className={styles.code}>
          <div className={styles.side}>
            <FileTree
              files={files}
              changes={changes}
              selected={open?.path ?? ''}
              onSelect={code.show}
              edits={
                refusal
                  ? undefined
                  : {
                      add: (folder) => setFront({ kind: 'add', path: `${folder}/` }),
                      rename: (path) => setFront({ kind: 'rename', path }),
                      remove: (path) => edit((before) => remove(before, path)),
                      revert: (path) => edit((before) => revert(before, path)),
                    }
              }
            />
            {source.data && <Installed source={source.data} />}
          </div>
          {open && (
            <FileView
              // Another file has another history to undo; a save does not end it.
              key={`${code.earlier ?? 0} ${open.path}`}
              file={open}
              markedLine={code.line}
              isReadOnly={refusal !== undefined}
              onChange={(content) => edit((before) => write(before, open.path, content))}
              onSave={save}
            />
          )}
        </div>
      )}
      <CodeDialogs
        env={env}
        info={info}
        code={code}
        front={front}
        isPending={saving.isPending}
        onSave={saving.save}
        onClose={() => setFront(undefined)}
      />
    </DropArea>
  );
}
