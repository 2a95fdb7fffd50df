// What all editors of the page have in common.
import {
  autocompletion,
  type CompletionSource,
  closeBrackets,
  closeBracketsKeymap,
  completionKeymap,
} from '@codemirror/autocomplete';
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands';
import { javascript, javascriptLanguage } from '@codemirror/lang-javascript';
import { json } from '@codemirror/lang-json';
import { bracketMatching, foldGutter, foldKeymap, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language';
import { lintKeymap } from '@codemirror/lint';
import { highlightSelectionMatches, searchKeymap } from '@codemirror/search';
import { EditorState, type Extension } from '@codemirror/state';
import { drawSelection, EditorView, highlightActiveLine, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { i18next } from '@/i18n';

/** `value` is one JavaScript expression, such as a document or a filter. */
export type CodeLanguage = 'json' | 'value' | 'javascript' | 'typescript' | 'text';

const valueLanguage = javascriptLanguage.configure({ top: 'SingleExpression' });

const colours = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.variableName)], color: 'var(--code-name)' },
  { tag: [tags.string, tags.special(tags.string), tags.regexp], color: 'var(--code-string)' },
  { tag: tags.number, color: 'var(--code-number)' },
  { tag: [tags.keyword, tags.bool, tags.null, tags.typeName], color: 'var(--code-keyword)' },
  { tag: [tags.comment, tags.meta], color: 'var(--code-other)' },
]);

const theme = EditorView.theme({
  '&': { height: '100%', color: 'var(--text)', backgroundColor: 'var(--surface)', fontSize: 'var(--text-s)' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.6' },
  '.cm-content': { padding: '8px 0', caretColor: 'var(--text)' },
  '.cm-gutters': { backgroundColor: 'var(--surface)', color: 'var(--text-3)', border: 'none' },
  '.cm-activeLine': { backgroundColor: 'color-mix(in srgb, var(--hover) 50%, transparent)' },
  '.cm-line.cm-markedLine': { backgroundColor: 'var(--danger-soft)' },
  '.cm-cursor': { borderLeftColor: 'var(--text)' },
  '&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground': {
    backgroundColor: 'var(--accent-soft)',
  },
  '.cm-panels, .cm-tooltip': { backgroundColor: 'var(--raised)', color: 'var(--text)', borderColor: 'var(--line)' },
  '.cm-tooltip': { borderRadius: 'var(--radius)', boxShadow: 'var(--shadow-2)' },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { backgroundColor: 'var(--accent-soft)', color: 'var(--text)' },
  '.cm-foldPlaceholder': { border: 'none', backgroundColor: 'var(--hover)', color: 'var(--text-2)' },
  '.cm-specialChar': { color: 'var(--warn)' },
  '.cm-collapsedLines': { background: 'var(--sunken)', color: 'var(--text-2)' },
  // Few fonts have the character that stands there else.
  '.cm-collapsedLines:before': { content: '"↕"' },
  '.cm-collapsedLines:after': { content: 'none' },
  '.cm-searchMatch': { backgroundColor: 'var(--warn-soft)' },
  '.cm-button, .cm-textfield': {
    backgroundImage: 'none',
    backgroundColor: 'var(--surface)',
    border: '1px solid var(--line-strong)',
    borderRadius: 'var(--radius-s)',
  },
});

/** Words of the editor itself. */
const PHRASES = [
  'Find',
  'Replace',
  'next',
  'previous',
  'all',
  'match case',
  'regexp',
  'by word',
  'replace',
  'replace all',
  'close',
  'Go to line',
  'go',
  '$ unchanged lines',
] as const;

const nonce = () => document.querySelector<HTMLMetaElement>('meta[property="csp-nonce"]')?.nonce ?? '';

/** Takes the key also where there is nothing to do: the browser would save the page. */
function take(act: (() => void) | undefined): boolean {
  act?.();
  return true;
}

export interface SetupOptions {
  language: CodeLanguage;
  label: string;
  isReadOnly?: boolean;
  onSave?: () => void;
  onRun?: () => void;
  complete?: CompletionSource | undefined;
}

export function setup({ language, label, isReadOnly = false, onSave, onRun, complete }: SetupOptions): Extension[] {
  const phrases = Object.fromEntries(PHRASES.map((phrase) => [phrase, i18next.t(`ui:editor.${phrase}`)]));
  const isScript = language === 'javascript' || language === 'typescript';
  return [
    EditorView.cspNonce.of(nonce()),
    EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
    EditorState.phrases.of(phrases),
    EditorState.readOnly.of(isReadOnly),
    EditorState.tabSize.of(2),
    lineNumbers(),
    foldGutter(),
    highlightSpecialChars({ addSpecialChars: /\u034f|[\u202a-\u202c\u2060-\u2064\u2068\u180e\u3164]/ }),
    history(),
    drawSelection(),
    indentOnInput(),
    bracketMatching(),
    closeBrackets(),
    highlightActiveLine(),
    highlightSelectionMatches(),
    autocompletion(complete ? { override: [complete] } : {}),
    syntaxHighlighting(colours),
    theme,
    EditorView.lineWrapping,
    language === 'value' ? valueLanguage : [],
    language === 'json' ? json() : isScript ? javascript({ typescript: language === 'typescript' }) : [],
    keymap.of([
      { key: 'Mod-s', preventDefault: true, run: () => take(onSave) },
      ...(onRun ? [{ key: 'Mod-Enter', run: () => take(onRun) }] : []),
      ...closeBracketsKeymap,
      ...defaultKeymap,
      ...searchKeymap,
      ...historyKeymap,
      ...foldKeymap,
      ...completionKeymap,
      ...lintKeymap,
      // In code Tab indents; after Escape it leaves the editor, as everywhere else.
      ...(isScript ? [indentWithTab] : []),
    ]),
  ];
}
