import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { Facts } from '@/ui/Facts';

/** A node can find a reason against sharing in any call. */
const LOOK_MS = 10_000;
const TRANSLATED = ['policy', 'http', 'setting'] as const;

/** Whether the function runs in a shared worker, and if not, why. */
export function Sharing({ env, name }: { env: string; name: string }) {
  const { t } = useTranslation('functions');
  const sharing = useCall('Workers/ListSharing', { env, name }, { everyMs: LOOK_MS, staleMs: 0 }).data?.functions[0];
  if (!sharing) return null;
  const reason = TRANSLATED.find((one) => one === sharing.reason);
  const why = reason ? t(`sharing.reasons.${reason}`) : t('sharing.reasons.code', { detail: sharing.detail });
  return (
    <Section title={t('sharing.title')} actions={reason === 'policy' && <Link to={['policy']}>{t('sharing.change')}</Link>}>
      <Facts
        facts={[
          { label: t('sharing.runsIn'), value: t(sharing.shared ? 'sharing.shared' : 'sharing.own') },
          { label: t('sharing.reason'), value: !sharing.shared && why },
        ]}
      />
    </Section>
  );
}
