import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Section } from '@/app/Page';
import { CodeBlock } from '@/ui/Copy';
import styles from './metrics.module.css';
import { scrapeConfig } from './promql';

/** How to keep figures for longer than the nodes do. */
export function Prometheus() {
  const { t } = useTranslation('metrics');
  const { data } = useCall('Cluster/Status', {});
  const addresses = data?.nodes.map(({ httpAddress }) => httpAddress) ?? [];
  return (
    <Section title={t('prometheus')}>
      <p className={styles.lead}>{t('prometheusText')}</p>
      {addresses.length > 0 && <CodeBlock>{scrapeConfig(addresses, location.protocol.slice(0, -1))}</CodeBlock>}
      <p className={styles.lead}>{t('prometheusAccess')}</p>
    </Section>
  );
}
