import { ArrowLeft, LogOut, UserRound } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { isEditor } from '@/api/access';
import { signOut, useSession } from '@/api/session';
import { Logo } from '@/app/Logo';
import { go } from '@/app/place';
import { language, setPreferences, usePreferences } from '@/app/preferences';
import { OwnLink } from '@/pages/access/wechat/OwnLink';
import { Password } from '@/pages/access/you/Password';
import { Button } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { Dialog } from '@/ui/Dialog';
import { Menu } from '@/ui/Menu';
import { Text } from '@/ui/Text';
import styles from './forms.module.css';

/** The language and the account of whoever uses the forms. */
export function Head() {
  const { t } = useTranslation(['forms', 'shell']);
  const session = useSession();
  const isChinese = language(usePreferences()) === 'zh';
  const [showsAccount, setShowsAccount] = useState(false);
  return (
    <header className={classes(styles.line, styles.head)}>
      <Logo size={22} />
      {!isEditor(session?.roles ?? []) && (
        <Button small shrinks kind="quiet" icon={ArrowLeft} onPress={() => go(['home'], { env: '' })}>
          {t('console')}
        </Button>
      )}
      <span className={styles.grows} />
      <Button small kind="quiet" onPress={() => void setPreferences({ language: isChinese ? 'en' : 'zh' })}>
        {isChinese ? 'English' : '中文'}
      </Button>
      <Menu
        label={t('shell:you')}
        groups={[
          [
            { id: 'account', icon: UserRound, label: t('shell:account'), onAction: () => setShowsAccount(true) },
            { id: 'out', icon: LogOut, label: t('shell:signOut'), onAction: () => void signOut() },
          ],
        ]}
      >
        <Button small icon={UserRound}>
          <Text>{session?.name ?? ''}</Text>
        </Button>
      </Menu>
      <Dialog isOpen={showsAccount} title={t('shell:account')} onClose={() => setShowsAccount(false)}>
        <OwnLink />
        <Password />
      </Dialog>
    </header>
  );
}
