// The part of `CodeEditor` that is loaded when one is needed.
import { type Diagnostic, linter, lintGutter } from '@codemirror/lint';
import { EditorState, StateField } from '@codemirror/state';
import { Decoration, type DecorationSet, EditorView } from '@codemirror/view';
import { useEffect, useEffectEvent, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import { JsonError } from '@/values/json';
import type { CodeEditorProps } from './CodeEditor';
import styles from './CodeEditor.module.css';
import { setup } from './setup';

/** Highlights the line that begins at `from`, until the text changes. */
const mark = (from: number) =>
  StateField.define<DecorationSet>({
    create: () => Decoration.set(Decoration.line({ class: 'cm-markedLine' }).range(from)),
    update: (marked, { docChanged }) => (docChanged ? Decoration.none : marked),
    provide: (field) => EditorView.decorations.from(field),
  });

export default function EditorHost({
  value,
  onChange,
  language,
  label,
  isReadOnly = false,
  onSave,
  onRun,
  complete,
  parse,
  markedLine = 0,
}: CodeEditorProps) {
  const { t, i18n } = useTranslation('ui');
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const changed = useEffectEvent((text: string) => onChange?.(text));
  const saved = useEffectEvent(() => onSave?.());
  const ran = useEffectEvent(() => onRun?.());
  const canRun = onRun !== undefined;
  const checksValues = parse !== undefined;
  const start = useEffectEvent(() => value);

  const check = useEffectEvent((text: string): Diagnostic[] => {
    if (!text.trim()) return [];
    try {
      parse?.(text);
      return [];
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      const from = Math.min(error.at, text.length);
      return [{ from, to: Math.min(from + 1, text.length), severity: 'error', message: t(error.problem, { ns: 'syntax' }) }];
    }
  });

  // biome-ignore lint/correctness/useExhaustiveDependencies: the editor's own words change with the language.
  useEffect(() => {
    if (!host.current) return;
    const { doc } = EditorState.create({ doc: start() });
    const marked = markedLine > 0 && markedLine <= doc.lines ? doc.line(markedLine).from : undefined;
    const editor = new EditorView({
      parent: host.current,
      ...(marked === undefined ? {} : { scrollTo: EditorView.scrollIntoView(marked, { y: 'center' }) }),
      state: EditorState.create({
        doc,
        selection: { anchor: marked ?? 0 },
        extensions: [
          marked === undefined ? [] : mark(marked),
          setup({ language, label, isReadOnly, onSave: () => saved(), ...(canRun ? { onRun: () => ran() } : {}), complete }),
          checksValues ? [linter(({ state }) => check(state.doc.toString()), { delay: 200 }), lintGutter()] : [],
          EditorView.updateListener.of((update) => {
            if (update.docChanged) changed(update.state.doc.toString());
          }),
        ],
      }),
    });
    view.current = editor;
    return () => editor.destroy();
  }, [language, label, isReadOnly, canRun, complete, checksValues, markedLine, i18n.language]);

  useEffect(() => {
    const editor = view.current;
    const present = editor?.state.doc.toString();
    if (editor && present !== value) editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value } });
  }, [value]);

  return <div ref={host} className={styles.host} />;
}
