import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { useSession } from '@/api/session';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button } from '@/ui/Button';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { LinkDialog } from './LinkDialog';
import { Unlink } from './Unlink';
import styles from './wechat.module.css';

/** The WeChat account of whoever is signed in. */
export function OwnLink() {
  const { t } = useTranslation('wechatSignIn');
  const format = useFormat();
  const name = useSession()?.name;
  const [isLinking, setLinking] = useState(false);
  const { data, error, refetch } = useCall('WechatSignIn/GetWechatSignIn', {});
  const link = data?.links.find(({ operator }) => operator === name);
  const onLinked = () => {
    setLinking(false);
    notify(t('own.done'));
    void refetch();
  };
  return (
    <Section title={t('own.title')}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={1} />}
      {data && !data.app && <p>{t('own.off')}</p>}
      {data?.app && (
        <div className={styles.stack}>
          <p>{link ? t('own.linked', { time: format.dateTime(link.linkedAtMs) }) : t('own.notLinked')}</p>
          <div>
            {link ? (
              <Unlink name={link.operator} />
            ) : (
              <Button small onPress={() => setLinking(true)}>
                {t('own.link')}
              </Button>
            )}
          </div>
        </div>
      )}
      {isLinking && <LinkDialog onClose={() => setLinking(false)} onDone={onLinked} />}
    </Section>
  );
}
