import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { useIsEnabled } from '@/api/policy';
import { Link } from '@/app/Link';
import { usePlace } from '@/app/place';
import { Badge } from '@/ui/Badge';
import { CodeBlock } from '@/ui/Copy';
import styles from './signIn.module.css';

export interface Code {
  /** Where it goes: "In the app". */
  title: string;
  text: string;
}

export interface MethodProps {
  title: string;
  /** Beside the title: whether anything is left to do. */
  state?: { text: string; isReady: boolean };
  /** The switch of the policy that enables it. */
  setting?: string;
  text: string;
  actions?: ReactNode;
  /** What was set up for it. */
  children?: ReactNode;
  code?: readonly Code[];
}

/** One way to sign in: what it is for, what it needs here, and what the app needs. */
export function Method({ title, state, setting, text, actions, children, code = [] }: MethodProps) {
  const { t } = useTranslation('users');
  const isEnabled = useIsEnabled(usePlace().env, setting ?? '');
  return (
    <section className={styles.method}>
      <div className={styles.about}>
        <header>
          <h2>{title}</h2>
          {isEnabled !== undefined && (
            <Badge tone={isEnabled ? 'ok' : 'warn'}>{t(isEnabled ? 'signIn.enabled' : 'signIn.disabled')}</Badge>
          )}
          {state && <Badge tone={state.isReady ? 'ok' : 'plain'}>{state.text}</Badge>}
        </header>
        <p>{text}</p>
        {setting && (
          <div>
            <Link to={['policy']}>{t('signIn.policy')}</Link>
          </div>
        )}
        {children}
        {actions && <div className={styles.actions}>{actions}</div>}
      </div>
      {code.length > 0 && (
        <div className={styles.code}>
          {code.map(({ title: place, text: lines }) => (
            <div key={place}>
              <h3>{place}</h3>
              <CodeBlock>{lines}</CodeBlock>
            </div>
          ))}
        </div>
      )}
    </section>
  );
}
