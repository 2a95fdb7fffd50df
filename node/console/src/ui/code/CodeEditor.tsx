import type { CompletionSource } from '@codemirror/autocomplete';
import { lazy, Suspense } from 'react';
import { fromText } from '@/values/parse';
import { Skeleton } from '../Progress';
import styles from './CodeEditor.module.css';
import type { CodeLanguage } from './setup';

const EditorHost = lazy(() => import('./EditorHost'));

export interface CodeEditorProps {
  label: string;
  language: CodeLanguage;
  value: string;
  onChange?: (value: string) => void;
  isReadOnly?: boolean;
  /** Ctrl or Cmd and S. */
  onSave?: () => void;
  /** Ctrl or Cmd and Enter: runs what was written. */
  onRun?: () => void;
  /** What to offer while one types; must be the same function each time. */
  complete?: CompletionSource;
  /** Parses the text; the `JsonError` that it throws is marked. */
  parse?: (text: string) => unknown;
  /** A line, from 1, that is highlighted and scrolled to when the editor opens. */
  markedLine?: number;
  /** Height in lines; without it the editor fills its place. */
  lines?: number;
}

/** An editor for code. It is loaded with the first one that is shown. */
export function CodeEditor(props: CodeEditorProps) {
  const { lines } = props;
  return (
    <div className={styles.frame} style={lines ? { height: `${lines * 1.6 * 12 + 18}px` } : { flex: 1 }}>
      <Suspense fallback={<Skeleton lines={Math.min(lines ?? 4, 8)} />}>
        <EditorHost {...props} />
      </Suspense>
    </div>
  );
}

export type JsonEditorProps = Omit<CodeEditorProps, 'language'>;

/** An editor for documents, filters and rules, in the notation of `@/values/text`. Marks mistakes while one types. */
export function JsonEditor(props: JsonEditorProps) {
  return <CodeEditor parse={fromText} {...props} language="value" />;
}
