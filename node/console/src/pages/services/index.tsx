import { useTranslation } from 'react-i18next';
import { Page } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { CopyAs } from '@/ui/Copy';
import { Tabs } from '@/ui/Tabs';
import { Providers } from './Providers';
import { Services } from './Services';
import styles from './services.module.css';
import { Usage } from './Usage';

const TABS = {
  ai: { Content: Providers, method: 'Upstreams/ListAiProviders' },
  usage: { Content: Usage, method: 'Upstreams/GetAiUsage' },
  services: { Content: Services, method: 'Upstreams/ListServices' },
} as const;
const TAB_IDS = Object.keys(TABS) as (keyof typeof TABS)[];

/** The servers outside the cluster that apps reach through it. */
export default function ServicesPage() {
  const { t } = useTranslation('services');
  const { env, rest } = usePlace();
  const tab = TAB_IDS.find((id) => id === rest[0]) ?? 'ai';
  const { Content, method } = TABS[tab];
  return (
    <Page fills title={t('title')} actions={<CopyAs of={{ method, request: { env } }} />}>
      <Tabs
        label={t('title')}
        tabs={TAB_IDS.map((id) => ({ id, label: t(`tabs.${id}`) }))}
        selected={tab}
        onChange={(id) => go(['services', id])}
      >
        <div className={styles.stack}>
          <Content key={env} env={env} />
        </div>
      </Tabs>
    </Page>
  );
}
