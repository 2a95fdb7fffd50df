import { MessageSquare, Pencil, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { PushApp } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Facts } from '@/ui/Facts';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { RelativeTime } from '@/ui/figures';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { OpenFunctions } from '../doctor/OpenFunctions';
import styles from './wechat.module.css';

type Question = { for: 'settings'; app?: PushApp } | { for: 'removal'; app: PushApp };

const linesOf = (app?: PushApp) => app?.routes.map((route) => `${route.kind}=${route.function}`) ?? [];

/** The Mini Programs whose pushed messages go to functions. */
export function PushApps({ env }: { env: string }) {
  const { t } = useTranslation(['wechat', 'common']);
  const refusal = useAccess().whyNot('login.change');
  const [question, ask] = useState<Question>();
  const { data, error, refetch } = useCall('MessagePush/ListPushApps', { env });
  const close = () => ask(undefined);
  return (
    <>
      <Toolbar>
        <p className={styles.lead}>{t('push.text')}</p>
        <Space>
          <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={() => ask({ for: 'settings' })}>
            {t('push.add')}
          </Button>
        </Space>
      </Toolbar>
      <OpenFunctions env={env} />
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data &&
        (data.url ? (
          <Facts facts={[{ label: t('push.url'), value: <Text code>{data.url}</Text>, copy: data.url }]} />
        ) : (
          <Note tone="info">{t('push.noPublicUrl')}</Note>
        ))}
      {data && (
        <Table
          label={t('tabs.push')}
          rows={data.apps}
          rowKey={({ appid }) => appid}
          empty={<EmptyState icon={MessageSquare} title={t('push.none')} />}
          columns={[
            { id: 'id', title: t('push.appid'), render: ({ appid }) => <Text code>{appid}</Text> },
            {
              id: 'routes',
              title: t('push.routes'),
              render: (app) => (
                <Text code className={styles.long}>
                  {linesOf(app).join(', ')}
                </Text>
              ),
            },
            {
              id: 'at',
              title: t('common:updated'),
              isExtra: true,
              render: ({ updatedAtMs }) => <RelativeTime ms={updatedAtMs} />,
            },
          ]}
          actions={(app) => (
            <>
              <IconButton
                small
                icon={Pencil}
                label={t('push.change')}
                whyNot={refusal}
                onPress={() => ask({ for: 'settings', app })}
              />
              <IconButton
                small
                icon={Trash2}
                label={t('push.remove')}
                whyNot={refusal}
                onPress={() => ask({ for: 'removal', app })}
              />
            </>
          )}
        />
      )}
      {question?.for === 'settings' && <PushForm env={env} app={question.app} onClose={close} />}
      {question?.for === 'removal' && <RemovePushApp env={env} appid={question.app.appid} onClose={close} />}
    </>
  );
}

function PushForm({ env, app, onClose }: { env: string; app: PushApp | undefined; onClose: () => void }) {
  const { t } = useTranslation(['wechat', 'common']);
  const [typed, setTyped] = useState({ appid: app?.appid ?? '', token: '', aesKey: '', routes: linesOf(app).join('\n') });
  const field = (name: keyof typeof typed) => ({
    code: true,
    value: typed[name],
    onChange: (value: string) => setTyped((before) => ({ ...before, [name]: value })),
  });
  const [appid, token, aesKey] = [typed.appid.trim(), typed.token.trim(), typed.aesKey.trim()];
  const lines = typed.routes.split('\n').filter((line) => line.trim());
  const routes = lines.map((line) => {
    const [kind = '', ...name] = line.split('=');
    return { kind: kind.trim(), function: name.join('=').trim() };
  });
  const isComplete = appid && routes.length > 0 && (app || (token && aesKey));
  const send = useConditionalCall('MessagePush/ListPushApps', { env }, !app);
  const save = useChange(() => send('MessagePush/SetPushApp', { env, appid, token, aesKey, routes }, { repeatable: true }), {
    refreshes: ['MessagePush/ListPushApps', 'Doctor/Diagnose'],
    onDone: () => notify(t('push.saved', { appid })),
    quiet: true,
  });
  const secret = { type: 'password', isRequired: !app, ...(app && { hint: t('push.kept') }) } as const;
  return (
    <FormDialog
      width="medium"
      title={t(app ? 'push.change' : 'push.add')}
      action={t('common:save')}
      whyNot={isComplete ? undefined : t('push.incomplete')}
      onSubmit={() => save.mutateAsync()}
      onClose={onClose}
    >
      <TextField {...field('appid')} label={t('push.appid')} isRequired autoFocus={!app} isDisabled={Boolean(app)} />
      <TextField {...field('token')} {...secret} label={t('push.token')} />
      <TextField {...field('aesKey')} {...secret} label={t('push.aesKey')} />
      <TextField {...field('routes')} label={t('push.routes')} hint={t('push.routesHint')} isRequired rows={4} />
    </FormDialog>
  );
}

function RemovePushApp({ env, appid, onClose }: { env: string; appid: string; onClose: () => void }) {
  const { t } = useTranslation(['wechat', 'common']);
  const send = useConditionalCall('MessagePush/ListPushApps', { env });
  const remove = useChange(() => send('MessagePush/RemovePushApp', { env, appid }, { repeatable: true }), {
    refreshes: ['MessagePush/ListPushApps'],
    onDone: () => notify(t('push.removed', { appid })),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('push.remove')}
      name={appid}
      losses={[t('push.lost')]}
      action={t('common:remove')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
