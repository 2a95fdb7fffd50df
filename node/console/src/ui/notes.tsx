// What stands in a page instead of data: nothing there yet, something went wrong, something to know.
import { CircleAlert, Info, type LucideIcon, RotateCw, TriangleAlert } from 'lucide-react';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { ApiError } from '@/api/error';
import { errorUrl } from '@/app/manual';
import { Button } from './Button';
import { CodeBlock, CopyButton } from './Copy';
import { classes } from './classes';
import { ErrorText } from './errorText';
import styles from './notes.module.css';

export interface EmptyStateProps {
  icon?: LucideIcon;
  title: string;
  /** What would be here, and how it gets here. */
  children?: ReactNode;
  /** A command or lines of code that work as they are. */
  snippet?: string;
  actions?: ReactNode;
}

export function EmptyState({ icon: Icon, title, children, snippet, actions }: EmptyStateProps) {
  return (
    <div className={styles.empty}>
      {Icon && (
        <span className={styles.emptyIcon}>
          <Icon />
        </span>
      )}
      <h2>{title}</h2>
      {children && <div className={styles.emptyText}>{children}</div>}
      {snippet && <CodeBlock>{snippet}</CodeBlock>}
      {actions && <div className={styles.emptyActions}>{actions}</div>}
    </div>
  );
}

export interface ErrorNoteProps {
  /** Adapts the text to the page. */
  reword?: (text: string) => string;
  error: unknown;
  /** Tries it again. */
  onRetry?: (() => unknown) | undefined;
}

/** Why something is not there, with the id by which the logs know the request. */
export function ErrorNote({ error, onRetry, reword }: ErrorNoteProps) {
  const { t } = useTranslation('ui');
  const known = error instanceof ApiError ? error : undefined;
  return (
    <Note
      tone="danger"
      actions={
        onRetry && (
          <Button small icon={RotateCw} onPress={() => void onRetry()}>
            {t('retry')}
          </Button>
        )
      }
    >
      <ErrorText error={error} reword={reword} />
      {(known?.reason || known?.requestId) && (
        <span className={styles.ids}>
          {known.reason && <Reason reason={known.reason} />}
          {known.requestId && (
            <span className={styles.request}>
              {t('request')}
              <code>{known.requestId}</code>
              <CopyButton text={known.requestId} label={t('copyRequestId')} />
            </span>
          )}
        </span>
      )}
    </Note>
  );
}

/** The name of an error, as a link if the manual explains it. */
function Reason({ reason }: { reason: string }) {
  const url = errorUrl(reason);
  if (!url) return <code>{reason}</code>;
  return (
    <a className={styles.reason} href={url} target="_blank" rel="noreferrer">
      <code>{reason}</code>
    </a>
  );
}

export interface NoteProps {
  tone?: 'info' | 'warn' | 'danger';
  children: ReactNode;
  actions?: ReactNode;
}

/** Something to know about what is below or beside it. */
export function Note({ tone = 'info', children, actions }: NoteProps) {
  const Icon = { info: Info, warn: TriangleAlert, danger: CircleAlert }[tone];
  return (
    <div className={classes(styles.note, styles[tone])} role={tone === 'danger' ? 'alert' : 'note'}>
      <Icon />
      <div className={styles.noteText}>{children}</div>
      {actions}
    </div>
  );
}
