import { useTranslation } from 'react-i18next';
import { useSession } from '@/api/session';
import { Facts } from '@/ui/Facts';
import { Text } from '@/ui/Text';
import { RoleBadges } from '../operators/Roles';
import { Sessions } from '../operators/Sessions';
import { OwnLink } from '../wechat/OwnLink';
import { Password } from './Password';
import styles from './you.module.css';

/** What every operator may do for itself. */
export function You() {
  const { t } = useTranslation(['access', 'common']);
  const session = useSession();
  if (!session) return null;
  return (
    <div className={styles.you}>
      <Facts
        facts={[
          { label: t('common:name'), value: <Text>{session.name}</Text> },
          { label: t('operators.roles'), value: <RoleBadges roles={session.roles} /> },
        ]}
      />
      <Sessions name={session.name} />
      <OwnLink />
      <Password />
    </div>
  );
}
