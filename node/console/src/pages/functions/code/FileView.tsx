import { useTranslation } from 'react-i18next';
import type { SourceFile } from '@/api/types';
import { CodeEditor } from '@/ui/code/CodeEditor';
import { Bytes } from '@/ui/figures';
import { Text } from '@/ui/Text';
import styles from './CodeTab.module.css';
import { languageOf } from './paths';

export interface FileViewProps {
  file: SourceFile;
  /** 0 = none. */
  markedLine: number;
  isReadOnly: boolean;
  onChange: (text: string) => void;
  onSave: () => void;
}

/** The editor with one file. */
export function FileView({ file, markedLine, isReadOnly, onChange, onSave }: FileViewProps) {
  const { t } = useTranslation('functions');
  return (
    <section className={styles.file} aria-label={file.path}>
      <header>
        <Text code>{file.path}</Text>
        <Bytes value={file.bytes} />
      </header>
      {file.text === undefined ? (
        <p className={styles.noText}>{t('code.noText')}</p>
      ) : (
        <CodeEditor
          label={file.path}
          language={languageOf(file.path)}
          value={file.text}
          markedLine={markedLine}
          isReadOnly={isReadOnly}
          onChange={onChange}
          onSave={onSave}
        />
      )}
    </section>
  );
}
