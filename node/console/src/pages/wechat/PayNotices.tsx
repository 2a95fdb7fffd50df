import { BellOff, RotateCw } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { PayNotice } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { notify } from '@/app/notify';
import { Badge } from '@/ui/Badge';
import { IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { RelativeTime } from '@/ui/figures';
import type { TableColumn } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { PayList, yuan } from './PayList';
import { UndoneNotices } from './UndoneNotices';
import styles from './wechat.module.css';

export const numberOf = (notice: PayNotice) => notice.outRefundNo || notice.outTradeNo;

/** The columns that identify a notice. */
export function useNoticeColumns(): TableColumn<PayNotice>[] {
  const { t } = useTranslation('wechat');
  return [
    { id: 'order', title: t('notices.order'), render: (notice) => <Order of={notice} /> },
    {
      id: 'amount',
      title: t('notices.amount'),
      isNumber: true,
      render: ({ kind, amount }) => kind !== 'message' && yuan(amount),
    },
    {
      id: 'function',
      title: t('notices.function'),
      isExtra: true,
      render: (notice) => (
        <Link to={['functions', notice.function, 'logs']}>
          <Text>{notice.function}</Text>
        </Link>
      ),
    },
    { id: 'at', title: t('notices.received'), isExtra: true, render: (one) => <RelativeTime ms={one.receivedAtMs} /> },
  ];
}

/** Payment and refund notices that their function has not accepted yet. */
export function PayNotices({ env }: { env: string }) {
  const { t } = useTranslation('wechat');
  const refusal = useAccess().whyNot('data.write');
  const columns = useNoticeColumns();
  const [discarding, setDiscarding] = useState<PayNotice>();
  const retry = useChange((id: string) => call('Wechat/RetryPayNotice', { env, id }, { repeatable: true }), {
    refreshes: ['Wechat/ListPayNotices', 'Payments/GetPayStatus'],
    onDone: ({ found }) => notify(t(found ? 'notices.scheduled' : 'notices.gone')),
  });
  return (
    <>
      <UndoneNotices env={env} />
      <PayList
        tab="notices"
        env={env}
        method="Wechat/ListPayNotices"
        rowsOf={({ notices }) => notices}
        columns={[
          ...columns,
          { id: 'attempts', title: t('notices.attempts'), isNumber: true, isExtra: true, render: ({ attempts }) => attempts },
          {
            id: 'next',
            title: t('notices.next'),
            isExtra: true,
            render: ({ nextAttemptAtMs: ms }) =>
              ms ? <RelativeTime ms={ms} /> : <Badge tone="danger">{t('notices.abandoned')}</Badge>,
          },
          {
            id: 'error',
            title: t('notices.error'),
            isExtra: true,
            render: ({ lastError }) => <Text className={styles.long}>{lastError}</Text>,
          },
        ]}
        actions={(notice) => (
          <>
            <IconButton
              small
              icon={RotateCw}
              label={t('notices.retry')}
              whyNot={refusal}
              onPress={() => retry.mutate(notice.id)}
            />
            <IconButton
              small
              icon={BellOff}
              label={t('notices.discard')}
              whyNot={refusal}
              onPress={() => setDiscarding(notice)}
            />
          </>
        )}
      />
      {discarding && <Discard env={env} notice={discarding} onClose={() => setDiscarding(undefined)} />}
    </>
  );
}

function Order({ of: notice }: { of: PayNotice }) {
  const { t } = useTranslation('wechat');
  return (
    <span className={styles.long}>
      <Text code>{notice.outTradeNo}</Text> {notice.kind === 'message' && <Badge>{t('tabs.push')}</Badge>}
      {notice.kind === 'refund' && (
        <>
          <Badge>{t('notices.refund')}</Badge> <Text code>{notice.outRefundNo}</Text>
        </>
      )}
    </span>
  );
}

function Discard({ env, notice, onClose }: { env: string; notice: PayNotice; onClose: () => void }) {
  const { t } = useTranslation('wechat');
  const discard = useChange(() => call('Wechat/DiscardPayNotice', { env, id: notice.id }), {
    refreshes: ['Wechat/ListPayNotices', 'Payments/GetPayStatus'],
    onDone: ({ found }) => notify(t(found ? 'notices.discarded' : 'notices.gone')),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('notices.discardTitle')}
      name={numberOf(notice)}
      losses={[
        <Text key="notice">
          {t('notices.lost', {
            amount: notice.kind === 'message' ? notice.outTradeNo : yuan(notice.amount),
            name: notice.function,
          })}
        </Text>,
      ]}
      remedy={t('notices.remedy')}
      action={t('notices.discard')}
      onConfirm={() => discard.mutateAsync()}
    />
  );
}
