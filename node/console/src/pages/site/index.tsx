import { Globe, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { quote } from '@/api/copyAs/commandLine';
import { useCall, useChange } from '@/api/hooks';
import type { SiteInfo } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Page, Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { CodeBlock, CopyAs } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { SiteVersions } from './SiteVersions';
import styles from './site.module.css';
import { UploadSite } from './UploadSite';

/** Sites are also deployed from the command line, so the page looks for new versions. */
const REFRESH_MS = 10_000;

/** The static site of an environment: its address, its versions and how to deploy one. */
export default function SitePage() {
  const { t } = useTranslation('site');
  const { env } = usePlace();
  const refusal = useAccess().whyNot('function.change');
  const [isDeleting, setDeleting] = useState(false);
  const { data, error, refetch } = useCall('Sites/Describe', { env }, { everyMs: REFRESH_MS });
  const site = data?.site?.live ? data.site : undefined;
  const command = `yunbase site deploy ./dist --target ${quote(location.origin)} --env ${quote(env)}`;
  return (
    <Page
      title={t('title')}
      actions={
        <>
          <CopyAs of={{ method: 'Sites/Describe', request: { env } }} />
          {site && (
            <Button small shrinks icon={Trash2} whyNot={refusal} onPress={() => setDeleting(true)}>
              {t('delete')}
            </Button>
          )}
          {data && (
            <UploadSite key={env} env={env} live={site?.versions.find(({ number }) => number === site.live)} refusal={refusal} />
          )}
        </>
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && !site && (
        <EmptyState icon={Globe} title={t('none')} snippet={command}>
          {t('noneText')}
        </EmptyState>
      )}
      {site && (
        <>
          <Summary of={site} />
          <Section title={t('versions')}>
            <SiteVersions env={env} site={site} refusal={refusal} />
          </Section>
          <Section title={t('deploy')}>
            <p className={styles.lead}>{t('deployText')}</p>
            <CodeBlock>{command}</CodeBlock>
          </Section>
        </>
      )}
      {site && isDeleting && <DeleteSite env={env} site={site} onClose={() => setDeleting(false)} />}
    </Page>
  );
}

function Summary({ of: { url, live, versions } }: { of: SiteInfo }) {
  const { t } = useTranslation('site');
  const { fallback, notFound } = versions.find(({ number }) => number === live) ?? {};
  const link = url && (
    <a href={url} target="_blank" rel="noreferrer">
      <Text>{url}</Text>
    </a>
  );
  return (
    <>
      {!url && <Note tone="warn">{t('noUrl')}</Note>}
      <Facts
        facts={[
          { label: t('address'), value: link, copy: url },
          { label: t('liveVersion'), value: live },
          { label: t('fallback'), value: fallback && <Text code>{fallback}</Text> },
          { label: t('notFound'), value: notFound && <Text code>{notFound}</Text> },
        ]}
      />
    </>
  );
}

function DeleteSite({ env, site, onClose }: { env: string; site: SiteInfo; onClose: () => void }) {
  const { t } = useTranslation(['site', 'common']);
  const send = useConditionalCall('Sites/Describe', { env });
  const remove = useChange(() => send('Sites/Delete', { env }), {
    refreshes: ['Sites/Describe'],
    onDone: () => notify(t('deleted')),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('deleteTitle')}
      name={env}
      losses={[t('lostVersions', { count: site.versions.length })]}
      remedy={t('remedy')}
      action={t('common:delete')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
