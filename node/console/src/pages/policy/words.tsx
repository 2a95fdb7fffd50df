// How the names and values of policy settings are shown.
import { useTranslation } from 'react-i18next';
import { Badge } from '@/ui/Badge';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import { NO_CALLERS, readCallers } from './callers';
import styles from './policy.module.css';
import { CALLERS_PREFIX, functionOf, NO_URL, UNLIMITED } from './settings';

/** The title and description of a setting. One that only a newer node knows keeps its name. */
export function useSettingWords(): (name: string) => { title: string; text: string } {
  const { t, i18n } = useTranslation('policy');
  return (name) => {
    const own = functionOf(name);
    if (own !== undefined)
      return { title: t(name.startsWith(CALLERS_PREFIX) ? 'callers.of' : 'ruleOf', { name: own }), text: '' };
    const key = name.replace('.', '_') as 'sign_up';
    if (!i18n.exists(`policy:settings.${key}.title`)) return { title: name, text: '' };
    return { title: t(`settings.${key}.title`), text: t(`settings.${key}.text`) };
  };
}

function CallerList({ value }: { value: string }) {
  const { t } = useTranslation('policy');
  if (value === NO_CALLERS) return t('callers.none');
  const { wechat, users, functions } = readCallers(value);
  return (
    <span className={styles.callers}>
      {wechat && <span>{t('callers.wechat')}</span>}
      {users !== 'none' && <span>{t(`callers.users.${users}`)}</span>}
      {users === 'anyEvent' && <Badge tone="warn">{t('callers.forgeable')}</Badge>}
      {functions.map((name) => (
        <span key={name}>{t('callers.function', { name })}</span>
      ))}
    </span>
  );
}

export function SettingValue({ kind, value }: { kind: string; value: string }) {
  const { t } = useTranslation('policy');
  const format = useFormat();
  if (kind === 'switch') return t(value === 'true' ? 'on' : 'off');
  if (kind === 'callers') return <CallerList value={value} />;
  if (kind === 'url' && value === NO_URL) return t('url.none');
  if (kind !== 'bytes' && kind !== 'count') return <Text code>{value}</Text>;
  if (value === UNLIMITED) return t('unlimited');
  return kind === 'bytes' ? format.bytes(Number(value)) : format.number(Number(value));
}
