import { useTranslation } from 'react-i18next';
import type { FunctionLogEntry } from '@/api/types';
import { CallFacts } from '@/pages/functions/logs/CallFacts';
import { Lines, ThrownAt } from '@/pages/functions/logs/Lines';
import { StatusDot } from '@/ui/Badge';
import { CopyButton } from '@/ui/Copy';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { parseJson } from '@/values/json';
import { toText } from '@/values/text';
import { decode } from '@/values/value';
import { FixLink, FixText, failureOf, hasFixLink, Operation } from './parts';
import styles from './traces.module.css';
import type { SpanNode } from './tree';

/** The time that the whole trace covers. */
interface Period {
  startedAtMs: number;
  tookMs: number;
}

/** Spans in the order in which they began, each above the requests that it made. */
export function Spans({ nodes, period }: { nodes: readonly SpanNode[]; period: Period }) {
  return (
    <ol className={styles.spans}>
      {nodes.map((node) => (
        <SpanItem key={node.key} node={node} period={period} />
      ))}
    </ol>
  );
}

function SpanItem({ node: { span, entries, children }, period }: { node: SpanNode; period: Period }) {
  const { t } = useTranslation(['traces', 'functions']);
  const format = useFormat();
  const tookMs = span.tookUs / 1000;
  const share = (ms: number) => `${period.tookMs > 0 ? (100 * Math.max(ms, 0)) / period.tookMs : 0}%`;
  const hasDetail = Boolean(span.code || span.event || span.result || entries.length);
  return (
    <li>
      <div className={styles.span}>
        <StatusDot
          tone={span.code ? 'danger' : 'ok'}
          label={t(span.code ? 'functions:test.failed' : 'functions:test.returned')}
        />
        <Operation span={span} />
        <span className={styles.took}>{format.duration(tookMs)}</span>
        <span className={styles.track} aria-hidden="true">
          <span
            className={span.code ? styles.failed : undefined}
            style={{ marginLeft: share(span.startedAtMs - period.startedAtMs), width: share(tookMs) }}
          />
        </span>
      </div>
      {hasDetail && (
        <div className={styles.detail}>
          {span.code && <ErrorNote error={failureOf(span)} />}
          <Block title={t('rules')} text={span.rules && indented(span.rules)} />
          {hasFixLink(span) ? <FixLink span={span} /> : <FixText span={span} />}
          {entries.map((entry) => (
            <Output key={`${entry.startedAtMs} ${entry.tookUs} ${entry.lines[0]?.atMs}`} entry={entry} />
          ))}
          <Block title={t('event')} text={span.event} />
          <Block title={t('result')} text={span.result} />
        </div>
      )}
      {children.length > 0 && <Spans nodes={children} period={period} />}
    </li>
  );
}

/** What a function printed, with a link to the line that threw. */
export function Output({ entry }: { entry: FunctionLogEntry }) {
  return (
    <>
      <ThrownAt entry={entry} />
      <CallFacts entry={entry} />
      {entry.lines.length > 0 && <Lines entry={entry} />}
    </>
  );
}

function Block({ title, text }: { title: string; text: string }) {
  if (!text) return null;
  return (
    <figure className={styles.block}>
      <figcaption>
        {title}
        <CopyButton text={text} />
      </figcaption>
      <Text code lines>
        {text}
      </Text>
    </figure>
  );
}

const indented = (json: string) => toText(decode(parseJson(json)));
