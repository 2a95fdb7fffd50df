import { useTranslation } from 'react-i18next';
import { Link } from '@/app/Link';
import { CodeBlock } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from './MiniProgramGuide.module.css';
import { CLIENT_FILE, CLIENT_PATH, canBeRegistered, domains, firstCode, migrateCommands } from './miniProgram';

/** Stands in for an address that WeChat would not register. */
const EXAMPLE = new URL('https://api.example.com');

/** How a Mini Program gets the `wx.cloud` client, and what to set up at WeChat. */
export function MiniProgramGuide({ env }: { env: string }) {
  const { t } = useTranslation('enter');
  const url = new URL(location.origin);
  const isPublic = canBeRegistered(url);
  return (
    <div className={styles.guide}>
      <div className={styles.step}>
        <strong>{t('miniProgram.existing')}</strong>
        <p>{t('miniProgram.existingText')}</p>
        <CodeBlock>{migrateCommands(env, url)}</CodeBlock>
      </div>
      <div className={styles.step}>
        <strong>{t('miniProgram.manual')}</strong>
        <p>
          {t('miniProgram.manualText')}{' '}
          <a href={CLIENT_PATH} download={CLIENT_FILE}>
            {t('miniProgram.download', { file: CLIENT_FILE })}
          </a>
        </p>
        <CodeBlock>{firstCode(env, url)}</CodeBlock>
      </div>
      <div className={styles.step}>
        <strong>{t('miniProgram.domains')}</strong>
        {!isPublic && <Note tone="warn">{t('miniProgram.skipCheck', { address: url.origin })}</Note>}
        <p>{t(isPublic ? 'miniProgram.domainsText' : 'miniProgram.domainsLater')}</p>
        <Facts
          facts={domains(isPublic ? url : EXAMPLE).map(({ kind, address }) => ({
            label: t('miniProgram.domain', { kind }),
            value: <Text code>{address}</Text>,
            copy: isPublic ? address : undefined,
          }))}
        />
      </div>
      <Note>
        {t('miniProgram.signIn')}
        <Link to={['users', 'sign-in']} env={env}>
          {t('setMiniProgram')}
        </Link>
      </Note>
    </div>
  );
}
