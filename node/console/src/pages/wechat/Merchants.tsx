import { CreditCard, KeyRound, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { PayMerchant } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Facts } from '@/ui/Facts';
import { RelativeTime } from '@/ui/figures';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { MerchantForm } from './MerchantForm';
import styles from './wechat.module.css';

type Question = { for: 'credentials'; merchant?: PayMerchant } | { for: 'removal'; merchant: PayMerchant };

/** The merchants of WeChat Pay. Their keys can be replaced but never read. */
export function Merchants({ env }: { env: string }) {
  const { t } = useTranslation(['wechat', 'common']);
  const refusal = useAccess().whyNot('login.change');
  const [question, ask] = useState<Question>();
  const { data, error, refetch } = useCall('Wechat/ListPayMerchants', { env });
  const status = useCall('Payments/GetPayStatus', { env }).data;
  const warning = status?.notifyUrlWarning;
  const close = () => ask(undefined);
  return (
    <>
      <Toolbar>
        <p className={styles.lead}>{t('pay.text')}</p>
        <Space>
          <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={() => ask({ for: 'credentials' })}>
            {t('pay.add')}
          </Button>
        </Space>
      </Toolbar>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data &&
        (data.notifyUrl ? (
          <Facts facts={[{ label: t('pay.notifyUrl'), value: <Text code>{data.notifyUrl}</Text>, copy: data.notifyUrl }]} />
        ) : (
          <Note tone={data.merchants.length ? 'warn' : 'info'}>{t('pay.noPublicUrl')}</Note>
        ))}
      {status?.development && data?.merchants.length === 0 && <Note tone="info">{t('pay.testMerchant')}</Note>}
      {data?.notifyUrl && data.merchants.length > 0 && warning && (
        <Note tone="warn">
          <Text>{t('pay.badNotifyUrl')}</Text>
          <p lang="en">
            <Text code>{warning}</Text>
          </p>
        </Note>
      )}
      {data && (
        <Table
          label={t('pay.merchants')}
          rows={data.merchants}
          rowKey={({ mchId }) => mchId}
          empty={<EmptyState icon={CreditCard} title={t('pay.none')} />}
          columns={[
            { id: 'id', title: t('pay.mchId'), render: ({ mchId }) => <Text code>{mchId}</Text> },
            { id: 'serial', title: t('pay.serial'), isExtra: true, render: (one) => <Text code>{one.certificateSerial}</Text> },
            { id: 'key', title: t('pay.publicKeyId'), isExtra: true, render: (one) => <Text code>{one.publicKeyId}</Text> },
            { id: 'at', title: t('common:updated'), render: ({ updatedAtMs }) => <RelativeTime ms={updatedAtMs} /> },
          ]}
          actions={(merchant) => (
            <>
              <IconButton
                small
                icon={KeyRound}
                label={t('pay.replace')}
                whyNot={refusal}
                onPress={() => ask({ for: 'credentials', merchant })}
              />
              <IconButton
                small
                icon={Trash2}
                label={t('pay.remove')}
                whyNot={refusal}
                onPress={() => ask({ for: 'removal', merchant })}
              />
            </>
          )}
        />
      )}
      {question?.for === 'credentials' && <MerchantForm env={env} merchant={question.merchant} onClose={close} />}
      {question?.for === 'removal' && <RemoveMerchant env={env} mchId={question.merchant.mchId} onClose={close} />}
    </>
  );
}

function RemoveMerchant({ env, mchId, onClose }: { env: string; mchId: string; onClose: () => void }) {
  const { t } = useTranslation(['wechat', 'common']);
  const send = useConditionalCall('Wechat/ListPayMerchants', { env });
  const remove = useChange(() => send('Wechat/RemovePayMerchant', { env, mchId }, { repeatable: true }), {
    refreshes: ['Wechat/ListPayMerchants'],
    onDone: () => notify(t('pay.removed', { mchId })),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('pay.removeTitle')}
      name={mchId}
      losses={[t('pay.lostKeys'), t('pay.lostNotices')]}
      action={t('common:remove')}
      onConfirm={() => remove.mutateAsync()}
    />
  );
}
