import { useTranslation } from 'react-i18next';
import type { RunScriptResponse } from '@/api/types';
import { failureOf, TraceLink } from '@/pages/logs/traces/parts';
import { ErrorNote } from '@/ui/notes';
import { ValueTree } from '@/ui/ValueTree';
import { parseJson } from '@/values/json';
import { decode } from '@/values/value';
import styles from './script.module.css';

/** With more documents, each begins collapsed. */
const EXPANDED_MAX = 5;

/** The documents or counts that a script returned, or why it failed. */
export function ScriptResult({ result }: { result: RunScriptResponse }) {
  const { t } = useTranslation('script');
  const { code, action, isChange, documents, ids, matched, changed, requestId } = result;
  const items = (isChange ? ids : documents).map((json) => decode(parseJson(json)));
  const summary = () => {
    if (isChange) return t('changed', { count: changed });
    return action === 'count' ? t('matched', { count: matched }) : t('returned', { count: documents.length });
  };
  return (
    <section className={styles.result} aria-label={t('result')}>
      {code ? <ErrorNote error={failureOf(result, requestId)} /> : <p role="status">{summary()}</p>}
      {/* A script that cannot be parsed has no trace. */}
      {code && action && <TraceLink requestId={requestId} />}
      {items.length > 0 && (
        <ValueTree key={requestId} value={{ type: 'array', items }} depth={items.length > EXPANDED_MAX ? 1 : 2} />
      )}
    </section>
  );
}
