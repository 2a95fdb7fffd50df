// What the list of failed requests and the view of one trace share.
import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ApiError } from '@/api/error';
import type { Span } from '@/api/types';
import { Link } from '@/app/Link';
import { go, type Target, usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { TextField } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from './traces.module.css';

const CALLER_KINDS = ['user', 'visitor', 'key', 'operator', 'function', 'system'] as const;

/** The page on which each fix is made. */
const FIXES = {
  create_collection: (target) => ['data', target],
  change_rules: (target) => ['data', target, 'rules'],
  change_file_rules: () => ['files'],
  change_invoke_rule: () => ['policy'],
  add_index: (target) => ['data', target, 'indexes'],
  deploy_function: () => ['functions'],
  name_environment: () => ['settings'],
  raise_quota: () => ['policy'],
} satisfies Record<string, (target: string) => Target>;

export const traceOf = (requestId: string): Target => ['logs', 'trace', requestId];

/** The failure of a span or a trial, in the form that the console translates. */
export function failureOf({ code, message }: Pick<Span, 'code' | 'message'>, requestId?: string): ApiError {
  return new ApiError({ code: 'unknown', reason: code, message, requestId });
}

export function TraceLink({ requestId }: { requestId: string }) {
  const { t } = useTranslation('traces');
  return <Link to={traceOf(requestId)}>{t('view')}</Link>;
}

type Fixable = Pick<Span, 'fix' | 'subject'>;

export const hasFixLink = ({ fix }: Fixable) => Object.hasOwn(FIXES, fix);

/** The fix in the words of the CLI. An app chose the subject, so only a plain name is put into a command that may be pasted. */
export function FixText({ span }: { span: Fixable }) {
  const { t, i18n } = useTranslation('fixes');
  const { env } = usePlace();
  if (!span.fix || !i18n.exists(`fixes:fix.${span.fix}`)) return null;
  const name = /^[\p{L}\p{N}][\p{L}\p{N}_-]*$/u.exec(span.subject)?.[0] ?? 'NAME';
  const [words, command] = t(`fix.${span.fix as 'add_index'}`, { name, env }).split(/(yunbase .*)/);
  return (
    <p>
      {t('fixLabel')}
      {words}
      {command && <Text code>{command}</Text>}
    </p>
  );
}

/** Renders nothing if no page has the fix. */
export function FixLink({ span }: { span: Fixable }) {
  const { t } = useTranslation('traces');
  if (!hasFixLink(span)) return null;
  const fix = span.fix as keyof typeof FIXES;
  return (
    <Link to={FIXES[fix](span.subject)} search={fix === 'change_file_rules' ? { tab: 'rules' } : {}} className={styles.fix}>
      {t(`fixes.${fix}`)}
    </Link>
  );
}

export function Caller({ span: { callerKind, caller } }: { span: Span }) {
  const { t } = useTranslation('traces');
  const kind = CALLER_KINDS.find((one) => one === callerKind);
  const name = <Text code>{caller}</Text>;
  return (
    <span className={styles.caller}>
      <span>{t(`callers.${kind ?? 'unknown'}`)}</span> {kind === 'user' ? <Link to={['users', caller]}>{name}</Link> : name}
    </span>
  );
}

export function Operation({ span: { action, target } }: { span: Span }) {
  const { t } = useTranslation('traces');
  return (
    <span className={styles.operation}>
      <span>{action === 'function' ? t('function') : <Text>{action}</Text>}</span> <Text code>{target}</Text>
    </span>
  );
}

export function SilentNodes({ nodes }: { nodes: readonly number[] }) {
  const { t } = useTranslation('traces');
  const format = useFormat();
  return nodes.length > 0 && <Note tone="warn">{t('silent', { nodes: format.list(nodes) })}</Note>;
}

/** Opens the trace of a request id. */
export function RequestBox() {
  const { t } = useTranslation('traces');
  const [typed, setTyped] = useState('');
  const id = typed.trim();
  const submit = (event: FormEvent) => {
    event.preventDefault();
    if (id) go(traceOf(id));
  };
  return (
    <form className={styles.box} onSubmit={submit}>
      <TextField hideLabel code label={t('requestId')} placeholder={t('paste')} value={typed} onChange={setTyped} />
      <Button type="submit" whyNot={id ? undefined : t('idFirst')}>
        {t('open')}
      </Button>
    </form>
  );
}
