import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { useAccess } from '@/app/access';
import { Page } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { Tabs } from '@/ui/Tabs';
import styles from './access.module.css';
import { AuditLog } from './audit/AuditLog';
import { Keys } from './keys/Keys';
import { Operators } from './operators/Operators';
import { RoleMatrix } from './roles/RoleMatrix';
import { WechatSettings } from './wechat/WechatSettings';
import { You } from './you/You';

const TABS = ['operators', 'keys', 'roles', 'wechat', 'audit', 'you'] as const;
type Tab = (typeof TABS)[number];

/** Who may do what to the cluster, with what, and what was done. */
export default function AccessPage() {
  const { t } = useTranslation('access');
  const { can } = useAccess();
  const {
    rest: [segment, name],
  } = usePlace();
  // Most operators are here for themselves.
  const tab = TABS.find((one) => one === segment) ?? (can('operator.view') ? 'operators' : 'you');
  const content: Record<Tab, () => ReactNode> = {
    operators: () => <Operators openName={name} />,
    keys: () => <Keys />,
    roles: () => <RoleMatrix />,
    wechat: () => <WechatSettings />,
    audit: () => <AuditLog openId={name} />,
    you: () => <You />,
  };
  return (
    // Fills the window with every tab, so that the tabs stay where they are.
    <Page title={t('title')} fills>
      <Tabs
        label={t('title')}
        fills={tab === 'audit'}
        tabs={TABS.map((id) => ({ id, label: t(`tabs.${id}`) }))}
        selected={tab}
        onChange={(id) => go(['access', id])}
      >
        <div className={tab === 'audit' ? styles.fills : styles.tab}>{content[tab]()}</div>
      </Tabs>
    </Page>
  );
}
