import { useTranslation } from 'react-i18next';
import { useHealth } from '@/app/health';
import { Link } from '@/app/Link';
import { Facts } from '@/ui/Facts';
import { Note } from '@/ui/notes';
import { SidePanel } from '@/ui/SidePanel';
import { Text } from '@/ui/Text';
import { AppSnippets } from '../enter/AppSnippets';
import styles from './settings.module.css';

/** What an app needs to reach an environment. */
export function Connect({ env, onClose }: { env: string; onClose: () => void }) {
  const { t } = useTranslation('settings');
  const { status } = useHealth();
  const others = (status?.nodes ?? []).filter(({ httpAddress }) => httpAddress !== location.host);
  return (
    <SidePanel isWide title={<Text>{t('connect.title', { env })}</Text>} onClose={onClose}>
      <Facts
        facts={[
          { label: t('connect.env'), value: <Text code>{env}</Text>, copy: env },
          { label: t('connect.address'), value: <Text code>{location.origin}</Text>, copy: location.origin },
          { label: t('connect.others'), value: others.map(({ httpAddress }) => httpAddress).join(', ') },
        ]}
      />
      <p className={styles.hint}>{t('connect.anyNode')}</p>
      <AppSnippets
        env={env}
        nodeNote={
          <Note>
            {t('connect.key')}{' '}
            <Link to={['access', 'keys']} env={env}>
              {t('connect.keys')}
            </Link>
          </Note>
        }
      />
    </SidePanel>
  );
}
