import { KeyRound, Server, UserRound } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { Text } from '@/ui/Text';
import styles from './audit.module.css';

/** Who did something, as the logs have it: `operator:ann`, `key:AKID…`, `user:UID`, `node:1` or `unknown`. */
export function Person({ by }: { by: string }) {
  const { t } = useTranslation('access');
  const at = by.indexOf(':');
  const [kind, name] = [by.slice(0, at), by.slice(at + 1)];
  if (at < 0) return by === 'unknown' ? <em>{t('audit.unknown')}</em> : <Text>{by}</Text>;
  if (kind === 'user') return <Text>{t('audit.endUser', { uid: name })}</Text>;
  if (kind === 'node') {
    return (
      <span className={styles.person}>
        <Server aria-hidden />
        <Text>{t('audit.node', { id: name })}</Text>
      </span>
    );
  }
  const Icon = kind === 'key' ? KeyRound : UserRound;
  return (
    <span className={styles.person}>
      <Icon role="img" aria-label={kind === 'key' ? t('audit.key') : t('audit.operator')} />
      <Text code={kind === 'key'}>{name}</Text>
    </span>
  );
}
