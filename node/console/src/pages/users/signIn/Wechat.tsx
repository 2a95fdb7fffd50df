import { KeyRound, Plus, ShieldCheck, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { WechatApp } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { installCode } from '@/pages/enter/miniProgram';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { RelativeTime } from '@/ui/figures';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { Method } from './Method';
import { keepVerdict, SecretVerdict, SecretWarning, type Verdict } from './SecretVerdict';

const APPID = /^[\w-]{1,64}$/;
const REFRESHES = ['Auth/ListWechat'] as const;

/** Mini Programs whose users sign in. Their secrets go into the cluster and never come out. */
export function Wechat() {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const [asks, setAsks] = useState<{ for: 'secret' | 'removal'; appid: string }>();
  const { data } = useCall('Auth/ListWechat', { env });
  const apps = data?.apps ?? [];
  const refusal = whyNot('login.change');
  const close = () => setAsks(undefined);
  const [verdict, setVerdict] = useState<Verdict>();
  const verify = useChange(
    async (appid: string) => keepVerdict(env, appid, await call('Wechat/VerifyAppSecret', { env, appid })),
    {
      onDone: setVerdict,
    },
  );
  return (
    <Method
      setting="sign_in.wechat"
      title={t('signIn.wechat.title')}
      text={t('signIn.wechat.text')}
      actions={
        <Button icon={Plus} whyNot={refusal} onPress={() => setAsks({ for: 'secret', appid: '' })}>
          {t('signIn.wechat.set')}
        </Button>
      }
      code={[{ title: t('signIn.inMiniProgram'), text: installCode(env, new URL(location.origin)) }]}
    >
      {apps.length > 0 && (
        <Table
          label={t('signIn.wechat.title')}
          rows={apps}
          rowKey={({ appid }) => appid}
          columns={[
            { id: 'appid', title: 'AppID', render: ({ appid }) => <Text code>{appid}</Text> },
            {
              id: 'at',
              title: t('signIn.wechat.changed'),
              isExtra: true,
              render: ({ updatedAtMs }) => <RelativeTime ms={updatedAtMs} />,
            },
          ]}
          actions={({ appid }) => (
            <>
              <IconButton
                small
                icon={ShieldCheck}
                label={t('signIn.wechat.verify')}
                whyNot={refusal}
                isPending={verify.isPending && verify.variables === appid}
                onPress={() => {
                  setVerdict(undefined);
                  verify.mutate(appid);
                }}
              />
              <IconButton
                small
                icon={KeyRound}
                label={t('signIn.wechat.newSecret')}
                whyNot={refusal}
                onPress={() => setAsks({ for: 'secret', appid })}
              />
              <IconButton
                small
                icon={Trash2}
                label={t('signIn.wechat.remove')}
                whyNot={refusal}
                onPress={() => setAsks({ for: 'removal', appid })}
              />
            </>
          )}
        />
      )}
      {apps.map(({ appid }) =>
        verdict?.appid === appid ? (
          <SecretVerdict key={appid} of={verdict} />
        ) : (
          !refusal && <SecretWarning key={appid} env={env} appid={appid} />
        ),
      )}
      {asks?.for === 'secret' && (
        <SetSecret app={apps.find(({ appid }) => appid === asks.appid)} onSaved={setVerdict} onClose={close} />
      )}
      {asks?.for === 'removal' && <RemoveApp appid={asks.appid} onClose={close} />}
    </Method>
  );
}

interface SetSecretProps {
  /** Undefined = a new one. */
  app: WechatApp | undefined;
  onSaved: (verdict: Verdict) => void;
  onClose: () => void;
}

function SetSecret({ app, onSaved, onClose }: SetSecretProps) {
  const known = app?.appid ?? '';
  const { t } = useTranslation(['users', 'common']);
  const { env } = usePlace();
  const [appid, setAppid] = useState(known);
  const [secret, setSecret] = useState('');
  const [baseUrl, setBaseUrl] = useState(app?.baseUrl ?? '');
  const send = useConditionalCall('Auth/ListWechat', { env }, !app);
  const save = async (): Promise<Verdict> => {
    const request = { env, appid, secret: secret.trim(), baseUrl };
    // Verified first, so that a mistyped secret never replaces one that works.
    const answer = await call('Wechat/VerifyAppSecret', request);
    if (answer.verdict === 'invalid') throw new Error(`${t('signIn.wechat.notSaved')}\n${answer.message}`);
    await send('Auth/SetWechat', request, { repeatable: true });
    return keepVerdict(env, appid, answer);
  };
  const set = useChange(save, {
    refreshes: [...REFRESHES],
    onDone: (verdict) => {
      notify(t('signIn.wechat.done', { appid }));
      onSaved(verdict);
    },
    quiet: true,
  });
  const whyNot = !APPID.test(appid) ? t('signIn.wechat.appidRule') : secret.trim() ? undefined : t('signIn.wechat.secretFirst');
  return (
    <FormDialog
      title={t(known ? 'signIn.wechat.newSecret' : 'signIn.wechat.set')}
      action={t('common:save')}
      whyNot={whyNot}
      onSubmit={() => set.mutateAsync()}
      onClose={onClose}
    >
      <TextField
        label="AppID"
        code
        isRequired
        autoFocus={!known}
        isDisabled={Boolean(known)}
        placeholder="wx0123456789abcdef"
        value={appid}
        onChange={setAppid}
        hint={t('signIn.wechat.appidHint')}
      />
      <TextField
        label="AppSecret"
        type="password"
        autoComplete="off"
        isRequired
        autoFocus={Boolean(known)}
        value={secret}
        onChange={setSecret}
        hint={t('signIn.wechat.secretHint')}
      />
      <TextField
        label={t('signIn.wechat.baseUrl')}
        type="url"
        code
        placeholder="https://api.weixin.qq.com"
        value={baseUrl}
        onChange={setBaseUrl}
        hint={t('signIn.wechat.baseUrlHint')}
      />
    </FormDialog>
  );
}

function RemoveApp({ appid, onClose }: { appid: string; onClose: () => void }) {
  const { t } = useTranslation(['users', 'common']);
  const { env } = usePlace();
  const send = useConditionalCall('Auth/ListWechat', { env });
  // Without a secret the cluster forgets the app.
  const remove = useChange(() => send('Auth/SetWechat', { env, appid, secret: '' }, { repeatable: true }), {
    refreshes: [...REFRESHES],
    onDone: () => notify(t('signIn.wechat.removed', { appid })),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('signIn.wechat.removeTitle')}
      name={appid}
      losses={[t('signIn.wechat.lostSecret'), t('signIn.wechat.lostSignIn')]}
      remedy={t('signIn.wechat.remedy')}
      action={t('common:remove')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
