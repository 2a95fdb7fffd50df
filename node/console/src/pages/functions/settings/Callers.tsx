import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { usePolicy } from '@/api/policy';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { CALLERS_PREFIX, settingOf } from '@/pages/policy/settings';
import { SettingValue } from '@/pages/policy/words';
import { Facts } from '@/ui/Facts';

/** The callers that the function admits, which after a rollback may be fewer than its policy lists. */
export function Callers({ env, name }: { env: string; name: string }) {
  const { t } = useTranslation('policy');
  const { data } = usePolicy(env);
  const admitted = useCall('Workers/ListSharing', { env, name }, { staleMs: 0 }).data?.functions[0]?.callers;
  if (!data) return null;
  const list = admitted || settingOf(data, CALLERS_PREFIX + name)?.value;
  const link = (
    <Link to={['policy']} search={{ callers: name }}>
      {t('callers.change')}
    </Link>
  );
  return (
    <Section title={t('groups.callers.title')} actions={link}>
      <Facts
        facts={[
          { label: t('callers.list'), value: list ? <SettingValue kind="callers" value={list} /> : t('callers.undeclared') },
        ]}
      />
    </Section>
  );
}
