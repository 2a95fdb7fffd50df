import { useTranslation } from 'react-i18next';
import { Page } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { CopyAs } from '@/ui/Copy';
import { Tabs } from '@/ui/Tabs';
import { Merchants } from './Merchants';
import { OpenApiMethods } from './OpenApiMethods';
import { PayNotices } from './PayNotices';
import styles from './wechat.module.css';

const TABS = {
  pay: { Content: Merchants, method: 'Wechat/ListPayMerchants' },
  notices: { Content: PayNotices, method: 'Wechat/ListPayNotices' },
  openapi: { Content: OpenApiMethods, method: 'Wechat/ListOpenApiMethods' },
} as const;
const TAB_IDS = Object.keys(TABS) as (keyof typeof TABS)[];

/** The services of WeChat that functions use: `cloud.cloudPay` and `cloud.openapi`. */
export default function WechatPage() {
  const { t } = useTranslation('wechat');
  const { env, rest } = usePlace();
  const tab = TAB_IDS.find((id) => id === rest[0]) ?? 'pay';
  const { Content, method } = TABS[tab];
  return (
    <Page fills title={t('title')} actions={<CopyAs of={{ method, request: { env } }} />}>
      <Tabs
        label={t('title')}
        tabs={TAB_IDS.map((id) => ({ id, label: t(`tabs.${id}`) }))}
        selected={tab}
        onChange={(id) => go(['wechat', id])}
      >
        <div className={styles.stack}>
          <Content key={env} env={env} />
        </div>
      </Tabs>
    </Page>
  );
}
