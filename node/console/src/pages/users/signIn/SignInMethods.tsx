import { useTranslation } from 'react-i18next';
import { usePlace } from '@/app/place';
import { OpenFunctions } from '../../doctor/OpenFunctions';
import { CodeSenders } from './CodeSenders';
import { Method } from './Method';
import { PublishableKeys } from './PublishableKeys';
import { SigningKey } from './SigningKey';
import styles from './signIn.module.css';
import { anonymousCode, passwordCode } from './snippets';
import { TicketKeys } from './TicketKeys';
import { Wechat } from './Wechat';

/** The ways in which users of the environment sign in, each with what an app developer writes for it. */
export function SignInMethods() {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const url = new URL(location.origin);
  return (
    <div className={styles.methods}>
      <OpenFunctions env={env} />
      <Wechat />
      <CodeSenders />
      <Method
        title={t('signIn.password.title')}
        setting="sign_in.password"
        text={t('signIn.password.text')}
        code={[{ title: t('signIn.inApp'), text: passwordCode(env, url) }]}
      />
      <Method
        title={t('signIn.anonymous.title')}
        setting="sign_in.anonymous"
        text={t('signIn.anonymous.text')}
        code={[{ title: t('signIn.inApp'), text: anonymousCode(env, url) }]}
      />
      <PublishableKeys />
      <TicketKeys />
      <SigningKey />
    </div>
  );
}
