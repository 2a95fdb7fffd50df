import { useTranslation } from 'react-i18next';
import { usePolicy } from '@/api/policy';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { CALLERS_PREFIX, settingOf } from '@/pages/policy/settings';
import { SettingValue } from '@/pages/policy/words';
import { Facts } from '@/ui/Facts';

/** The function's list of callers. */
export function Callers({ env, name }: { env: string; name: string }) {
  const { t } = useTranslation('policy');
  const { data } = usePolicy(env);
  if (!data) return null;
  const list = settingOf(data, CALLERS_PREFIX + name);
  const link = (
    <Link to={['policy']} search={{ callers: name }}>
      {t('callers.change')}
    </Link>
  );
  return (
    <Section title={t('groups.callers.title')} actions={link}>
      <Facts facts={[{ label: t('callers.list'), value: list ? <SettingValue {...list} /> : t('callers.undeclared') }]} />
    </Section>
  );
}
