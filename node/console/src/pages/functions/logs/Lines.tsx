import { Fragment, type ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { FunctionLogEntry } from '@/api/types';
import { Link } from '@/app/Link';
import { classes } from '@/ui/classes';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import styles from './logs.module.css';
import { type Frame, frameOf, thrownAt } from './stack';

/** What a call has printed. */
export function Lines({ entry }: { entry: FunctionLogEntry }) {
  const { t } = useTranslation('functions');
  const format = useFormat();
  return (
    <ol className={styles.lines}>
      {entry.lines.map(({ atMs, level, text }, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a log is only ever added to, and never while it is shown.
        <li key={at} className={classes(level === 'error' && styles.error, level === 'warn' && styles.warn)}>
          <time>{format.time(atMs, true)}</time>
          <span className={styles.level}>{level}</span>
          {level === 'error' ? <Stack entry={entry} text={text} /> : <Text lines>{text}</Text>}
        </li>
      ))}
      {entry.cutBytes > 0 && <li className={styles.cut}>{t('logs.cut', { size: format.bytes(entry.cutBytes) })}</li>}
    </ol>
  );
}

/** A link to the line at which a call threw, if its stack names one. */
export function ThrownAt({ entry }: { entry: FunctionLogEntry }) {
  const { t } = useTranslation('traces');
  const frame = thrownAt(entry);
  if (!frame) return null;
  return (
    <CodeLink entry={entry} frame={frame} className={styles.thrown}>
      <Text>{t('thrownAt', { file: frame.file.split('/').at(-1), line: frame.line })}</Text>
    </CodeLink>
  );
}

/** An error's text, in which each frame of the function's own code is a link. */
function Stack({ entry, text }: { entry: FunctionLogEntry; text: string }) {
  const rows = text.split('\n').map((row, at) => ({ row, at, frame: frameOf(row) }));
  if (!rows.some(({ frame }) => frame)) return <Text lines>{text}</Text>;
  return (
    <span className={styles.stack}>
      {rows.map(({ row, at, frame }) => (
        <Fragment key={at}>
          {frame ? (
            <CodeLink entry={entry} frame={frame} className={styles.frame}>
              <Text>{row.trim()}</Text>
            </CodeLink>
          ) : (
            <Text lines>{row}</Text>
          )}
        </Fragment>
      ))}
    </span>
  );
}

interface CodeLinkProps {
  entry: FunctionLogEntry;
  frame: Frame;
  className: string | undefined;
  children: ReactNode;
}

function CodeLink({ entry, frame: { file, line }, className, children }: CodeLinkProps) {
  const search = { version: String(entry.number), file, line: String(line) };
  return (
    <Link to={['functions', entry.function, 'code']} search={search} className={className}>
      {children}
    </Link>
  );
}
