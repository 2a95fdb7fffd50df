import { Pencil, Plus, Send, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { AlertReceiver } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { RelativeTime } from '@/ui/figures';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './alerts.module.css';
import { FORMATS, LANGUAGES, ReceiverForm } from './ReceiverForm';

const EVERY_MS = 5_000;

type Question = { for: 'settings'; receiver?: AlertReceiver } | { for: 'removal'; receiver: AlertReceiver };

/** The webhooks that receive alerts. Their URLs and secrets can be replaced but never read. */
export function Receivers() {
  const { t } = useTranslation(['alerts', 'common']);
  const refusal = useAccess().whyNot('cluster.change');
  const [question, setQuestion] = useState<Question>();
  const { data, error, refetch } = useCall('Alerts/ListAlertReceivers', {}, { everyMs: EVERY_MS });
  const test = useChange(async (name: string) => ({ name, ...(await call('Alerts/TestAlertReceiver', { name })) }), {
    onDone: (result) => {
      if (!result.error) notify(t('receivers.tested', result));
    },
  });
  const close = () => {
    setQuestion(undefined);
    test.reset();
  };
  return (
    <Section
      title={t('receivers.title')}
      actions={
        data && (
          <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={() => setQuestion({ for: 'settings' })}>
            {t('receivers.add')}
          </Button>
        )
      }
    >
      <p className={styles.hint}>{t('receivers.text')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <Table
          label={t('receivers.title')}
          rows={data.receivers}
          rowKey={({ name }) => name}
          empty={<Note>{t('receivers.none')}</Note>}
          columns={[
            { id: 'name', title: t('common:name'), render: ({ name }) => <Text>{name}</Text> },
            { id: 'format', title: t('form.format'), isExtra: true, render: (one) => <Format of={one} /> },
            {
              id: 'language',
              title: t('form.language'),
              isExtra: true,
              render: ({ language }) => LANGUAGES.find(({ id }) => id === language)?.label ?? language,
            },
            { id: 'pending', title: t('receivers.pending'), isNumber: true, isExtra: true, render: ({ pending }) => pending },
            { id: 'last', title: t('receivers.last'), render: (one) => <LastDelivery of={one} /> },
          ]}
          actions={(receiver) => (
            <>
              <Button
                small
                shrinks
                icon={Send}
                whyNot={refusal}
                isPending={test.isPending && test.variables === receiver.name}
                onPress={() => test.mutate(receiver.name)}
              >
                {t('receivers.test')}
              </Button>{' '}
              <IconButton
                small
                icon={Pencil}
                label={t('receivers.change')}
                whyNot={refusal}
                onPress={() => setQuestion({ for: 'settings', receiver })}
              />
              <IconButton
                small
                icon={Trash2}
                label={t('receivers.remove')}
                whyNot={refusal}
                onPress={() => setQuestion({ for: 'removal', receiver })}
              />
            </>
          )}
        />
      )}
      {test.data?.error && (
        <Note tone="danger">
          <Text>{t('receivers.testFailed', test.data)}</Text>
        </Note>
      )}
      {question?.for === 'settings' && (
        <ReceiverForm receiver={question.receiver} existing={data?.receivers ?? []} onClose={close} />
      )}
      {question?.for === 'removal' && <Remove name={question.receiver.name} onClose={close} />}
    </Section>
  );
}

function Format({ of: { format, signed } }: { of: AlertReceiver }) {
  const { t } = useTranslation('alerts');
  const known = FORMATS.find((id) => id === format);
  return (
    <>
      {known ? t(`formats.${known}`) : format} {signed && <Badge>{t('receivers.signed')}</Badge>}
    </>
  );
}

function LastDelivery({ of: { lastAttemptAtMs, lastError } }: { of: AlertReceiver }) {
  const { t } = useTranslation('alerts');
  if (!lastAttemptAtMs) return '–';
  return (
    <>
      <Badge hasDot tone={lastError ? 'danger' : 'ok'}>
        {t(lastError ? 'receivers.failed' : 'receivers.delivered')}
      </Badge>{' '}
      <RelativeTime ms={lastAttemptAtMs} />
      {lastError && <Text className={styles.hint}>{lastError}</Text>}
    </>
  );
}

function Remove({ name, onClose }: { name: string; onClose: () => void }) {
  const { t } = useTranslation(['alerts', 'common']);
  const send = useConditionalCall('Alerts/ListAlertReceivers', {});
  const remove = useChange(() => send('Alerts/RemoveAlertReceiver', { name }), {
    refreshes: ['Alerts/ListAlertReceivers', 'Audit/ReadAudit'],
    onDone: () => notify(t('receivers.removed', { name })),
    quiet: true,
  });
  return (
    <FormDialog
      isDanger
      title={t('receivers.removeQuestion', { name })}
      action={t('common:remove')}
      onSubmit={() => remove.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('receivers.removeEffect')}</p>
    </FormDialog>
  );
}
