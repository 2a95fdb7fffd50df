import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useIsEnabled } from '@/api/policy';
import { Link } from '@/app/Link';
import { CodeBlock } from '@/ui/Copy';
import { Note } from '@/ui/notes';
import { Tabs } from '@/ui/Tabs';
import styles from './Frame.module.css';
import { MiniProgramGuide } from './MiniProgramGuide';
import { PLATFORMS, type Platform, snippets } from './snippets';

/** The first lines of an app for each platform, with the names of this cluster in them. */
export function AppSnippets({ env, nodeNote }: { env: string; nodeNote?: ReactNode }) {
  const { t } = useTranslation('enter');
  const [platform, setPlatform] = useState<Platform>('miniProgram');
  const sdks = snippets(env, new URL(location.origin));
  const tabs = PLATFORMS.map((id) => ({ id, label: t(`snippets.${id}`) }));
  return (
    <Tabs label={t('steps.app')} tabs={tabs} selected={platform} onChange={setPlatform}>
      {platform === 'miniProgram' ? (
        <MiniProgramGuide env={env} />
      ) : (
        <div className={styles.form}>
          <CodeBlock>{sdks[platform].install}</CodeBlock>
          <CodeBlock>{sdks[platform].code}</CodeBlock>
          {platform === 'web' && <AnonymousNote env={env} />}
          {platform === 'node' && nodeNote}
        </div>
      )}
    </Tabs>
  );
}

/** Warns that the sample code for the web cannot sign in. */
function AnonymousNote({ env }: { env: string }) {
  const { t } = useTranslation('enter');
  if (useIsEnabled(env, 'sign_in.anonymous') !== false) return null;
  return (
    <Note tone="warn">
      {t('noAnonymous')}{' '}
      <Link to={['policy']} env={env}>
        {t('openPolicy')}
      </Link>
    </Note>
  );
}
