import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { WechatLink, WechatSignInApp } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button } from '@/ui/Button';
import { CodeBlock } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { RelativeTime } from '@/ui/figures';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { Closed } from '../Closed';
import { AppDialog, versionOf } from './AppDialog';
import { Unlink } from './Unlink';
import styles from './wechat.module.css';

const CLIENT_FILE = 'console-sign-in.js';

/** The cluster's sign-in by WeChat scan, for owners. */
export function WechatSettings() {
  const { t } = useTranslation('wechatSignIn');
  const refusal = useAccess().whyNot('operator.change');
  const { data, error, refetch } = useCall('WechatSignIn/GetWechatSignIn', refusal ? undefined : {});
  if (refusal) return <Closed reason={refusal} />;
  if (!data) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton lines={4} />;
  return (
    <div className={styles.page}>
      <div className={styles.stack}>
        <p>{t('about')}</p>
        <Note tone="warn">{t('warning')}</Note>
        {data.problem && (
          <Note tone="danger">
            <p>{t('problem')}</p>
            <Text>{data.problem}</Text>
          </Note>
        )}
      </div>
      <ChosenApp app={data.app} />
      <Section title={t('install')}>
        <div className={styles.stack}>
          <p>
            {t('installText')}{' '}
            <a href={`/sdk/${CLIENT_FILE}`} download={CLIENT_FILE}>
              {t('download', { file: CLIENT_FILE })}
            </a>
          </p>
          <CodeBlock>{`require('./${CLIENT_FILE}').install({ url: '${location.origin}' });`}</CodeBlock>
        </div>
      </Section>
      {data.app && <Links links={data.links} />}
    </div>
  );
}

function ChosenApp({ app }: { app: WechatSignInApp | undefined }) {
  const { t } = useTranslation('wechatSignIn');
  const [isChoosing, setChoosing] = useState(false);
  const shown = () => asShown('WechatSignIn/GetWechatSignIn', {});
  const turnOff = useChange(() => call('WechatSignIn/SetWechatSignIn', {}, { condition: shown() }), {
    refreshes: ['WechatSignIn/GetWechatSignIn', 'Audit/ReadAudit'],
    onDone: () => notify(t('turnedOff')),
  });
  return (
    <Section title={t('setting')}>
      <div className={styles.stack}>
        {app ? (
          <Facts
            facts={[
              { label: t('env'), value: <Text>{app.env}</Text> },
              { label: 'AppID', value: <Text code>{app.appid}</Text> },
              { label: t('page'), value: app.page ? <Text code>{app.page}</Text> : t('homePage') },
              { label: t('version'), value: t(`versions.${versionOf(app)}`) },
            ]}
          />
        ) : (
          <p>{t('off')}</p>
        )}
        <div className={styles.buttons}>
          <Button small kind={app ? 'plain' : 'primary'} onPress={() => setChoosing(true)}>
            {t(app ? 'change' : 'turnOn')}
          </Button>
          {app && (
            <Button small isPending={turnOff.isPending} onPress={() => turnOff.mutate()}>
              {t('turnOff')}
            </Button>
          )}
        </div>
      </div>
      {isChoosing && <AppDialog app={app} onClose={() => setChoosing(false)} />}
    </Section>
  );
}

function Links({ links }: { links: readonly WechatLink[] }) {
  const { t } = useTranslation('wechatSignIn');
  return (
    <Section title={t('links')}>
      <Table
        label={t('links')}
        rows={links}
        rowKey={({ operator }) => operator}
        columns={[
          { id: 'operator', title: t('operator'), render: ({ operator }) => <Text>{operator}</Text> },
          { id: 'openid', title: t('openid'), isExtra: true, render: ({ openid }) => <Text code>{openid}</Text> },
          { id: 'linked', title: t('linkedAt'), render: ({ linkedAtMs }) => <RelativeTime ms={linkedAtMs} /> },
        ]}
        actions={({ operator }) => <Unlink name={operator} />}
        empty={<p>{t('noLinks')}</p>}
      />
    </Section>
  );
}
