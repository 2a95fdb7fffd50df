import { Pencil, Plus, Send, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { CodeSender } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { Method } from './Method';
import { SenderForm } from './SenderForm';
import { CHANNELS, type Channel, PROVIDERS } from './senders';
import { verificationCode } from './snippets';

interface Row {
  channel: Channel;
  stored: CodeSender | undefined;
}

interface DialogProps {
  channel: Channel;
  onClose: () => void;
}

const DIALOGS = { settings: SenderForm, test: TestSender, removal: RemoveSender };

/** Sign-in by code, and the sender of each channel. Their secrets can be replaced but never read. */
export function CodeSenders() {
  const { t } = useTranslation('users');
  const format = useFormat();
  const { env } = usePlace();
  const { whyNot } = useAccess();
  // The nodes connect to the sender's address, so setting and testing one are for owners.
  const [cannotSet, cannotRemove] = [whyNot('cluster.change'), whyNot('login.change')];
  const [open, setOpen] = useState<Row & { dialog: keyof typeof DIALOGS }>();
  const { data, error, refetch } = useCall('CodeSenders/ListCodeSenders', { env });
  const rows = CHANNELS.map((channel): Row => ({ channel, stored: data?.senders.find((one) => one.channel === channel) }));
  const OpenDialog = open && DIALOGS[open.dialog];

  const actions = (row: Row) => {
    const opens = (dialog: keyof typeof DIALOGS) => () => setOpen({ ...row, dialog });
    return row.stored ? (
      <>
        <IconButton small icon={Send} label={t('senders.test')} whyNot={cannotSet} onPress={opens('test')} />
        <IconButton small icon={Pencil} label={t('senders.change')} whyNot={cannotSet} onPress={opens('settings')} />
        <IconButton small icon={Trash2} label={t('senders.remove')} whyNot={cannotRemove} onPress={opens('removal')} />
      </>
    ) : (
      <Button small icon={Plus} whyNot={cannotSet} onPress={opens('settings')}>
        {t('senders.set')}
      </Button>
    );
  };

  return (
    <Method
      setting="sign_in.code"
      title={t('signIn.code.title')}
      text={t('signIn.code.text')}
      code={[{ title: t('signIn.inApp'), text: verificationCode(env, new URL(location.origin)) }]}
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {data && (
        <Table
          label={t('senders.list')}
          rows={rows}
          rowKey={({ channel }) => channel}
          columns={[
            { id: 'channel', title: t('senders.channel'), render: ({ channel }) => t(`senders.${channel}.name`) },
            { id: 'provider', title: t('senders.provider'), render: (row) => <Summary {...row} /> },
            {
              id: 'limit',
              title: t('senders.dailyLimit'),
              isNumber: true,
              isExtra: true,
              render: ({ stored }) => stored && format.number(stored.dailyLimit),
            },
          ]}
          actions={actions}
        />
      )}
      {OpenDialog && <OpenDialog channel={open.channel} stored={open.stored} onClose={() => setOpen(undefined)} />}
    </Method>
  );
}

function Summary({ channel, stored }: Row) {
  const { t } = useTranslation('users');
  if (!stored) return <Badge>{t('senders.none')}</Badge>;
  const known = PROVIDERS[channel].find((id) => id === stored.provider);
  return (
    <>
      <div>{known ? t(`senders.providers.${known}`) : <Text>{stored.provider}</Text>}</div>
      <Text code>{stored.function || stored.from}</Text>
    </>
  );
}

function TestSender({ channel, onClose }: DialogProps) {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const [typed, setTyped] = useState('');
  const to = typed.trim();
  const test = useChange(() => call('CodeSenders/TestCodeSender', { env, to }), {
    refreshes: ['Audit/ReadAudit'],
    onDone: () => notify(t('senders.tested', { to })),
    quiet: true,
  });
  // The cluster chooses the sender by the form of the address.
  const isOfChannel = to !== '' && to.includes('@') === (channel === 'email');
  return (
    <FormDialog
      title={t('senders.test')}
      action={t('senders.send')}
      whyNot={isOfChannel ? undefined : t(`senders.${channel}.toFirst`)}
      onSubmit={() => test.mutateAsync()}
      onClose={onClose}
    >
      <TextField
        code
        autoFocus
        label={t(`senders.${channel}.to`)}
        hint={t('senders.testHint')}
        value={typed}
        onChange={setTyped}
      />
    </FormDialog>
  );
}

function RemoveSender({ channel, onClose }: DialogProps) {
  const { t } = useTranslation(['users', 'common']);
  const { env } = usePlace();
  const send = useConditionalCall('CodeSenders/ListCodeSenders', { env });
  const remove = useChange(() => send('CodeSenders/RemoveCodeSender', { env, channel }), {
    refreshes: ['CodeSenders/ListCodeSenders', 'Audit/ReadAudit'],
    onDone: () => notify(t('senders.removed')),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('senders.removeTitle')}
      name={channel}
      losses={[t('senders.lostSettings'), t(`senders.${channel}.lost`)]}
      remedy={t('senders.remedy')}
      action={t('common:remove')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
