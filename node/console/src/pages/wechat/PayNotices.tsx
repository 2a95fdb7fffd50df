import { BellOff, CircleCheck, RotateCw } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { PayNotice } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { notify } from '@/app/notify';
import { Toolbar } from '@/app/Page';
import { text, useUrlState } from '@/app/urlState';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { RelativeTime } from '@/ui/figures';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './wechat.module.css';

/** The last ID of the previous page. */
const VIEW = { after: text() };
/** Deliveries go on in the background, so the list changes by itself. */
const REFRESH_MS = 3_000;

const numberOf = (notice: PayNotice) => notice.outRefundNo || notice.outTradeNo;
const yuan = (fen: number) => `¥${(fen / 100).toFixed(2)}`;

/** Payment and refund notices that their function has not accepted yet. */
export function PayNotices({ env }: { env: string }) {
  const { t } = useTranslation('wechat');
  const refusal = useAccess().whyNot('data.write');
  const [{ after }, setView] = useUrlState(VIEW);
  const [discarding, setDiscarding] = useState<PayNotice>();
  const { data, error, refetch } = useCall('Wechat/ListPayNotices', { env, after }, { everyMs: REFRESH_MS });
  const retry = useChange((id: string) => call('Wechat/RetryPayNotice', { env, id }, { repeatable: true }), {
    refreshes: ['Wechat/ListPayNotices'],
    onDone: ({ found }) => notify(t(found ? 'notices.scheduled' : 'notices.gone')),
  });
  return (
    <>
      <p className={styles.lead}>{t('notices.text')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <Table
          label={t('tabs.notices')}
          rows={data.notices}
          rowKey={({ id }) => id}
          empty={<EmptyState icon={CircleCheck} title={t(after ? 'notices.noMore' : 'notices.none')} />}
          columns={[
            { id: 'order', title: t('notices.order'), render: (notice) => <Order of={notice} /> },
            { id: 'amount', title: t('notices.amount'), isNumber: true, render: ({ amount }) => yuan(amount) },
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
            { id: 'attempts', title: t('notices.attempts'), isNumber: true, isExtra: true, render: ({ attempts }) => attempts },
            { id: 'next', title: t('notices.next'), isExtra: true, render: (one) => <RelativeTime ms={one.nextAttemptAtMs} /> },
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
      )}
      {(after || data?.more) && (
        <Toolbar>
          {after && (
            <Button small onPress={() => setView({ after: '' }, { push: true })}>
              {t('notices.firstPage')}
            </Button>
          )}
          {data?.more && (
            <Button small onPress={() => setView({ after: data.notices.at(-1)?.id ?? '' }, { push: true })}>
              {t('notices.nextPage')}
            </Button>
          )}
        </Toolbar>
      )}
      {discarding && <Discard env={env} notice={discarding} onClose={() => setDiscarding(undefined)} />}
    </>
  );
}

function Order({ of: notice }: { of: PayNotice }) {
  const { t } = useTranslation('wechat');
  return (
    <span className={styles.long}>
      <Text code>{notice.outTradeNo}</Text>{' '}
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
    refreshes: ['Wechat/ListPayNotices'],
    onDone: ({ found }) => notify(t(found ? 'notices.discarded' : 'notices.gone')),
    quiet: true,
  });
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      title={t('notices.discardTitle')}
      name={numberOf(notice)}
      losses={[<Text key="notice">{t('notices.lost', { amount: yuan(notice.amount), name: notice.function })}</Text>]}
      remedy={t('notices.remedy')}
      action={t('notices.discard')}
      onConfirm={() => discard.mutateAsync()}
    />
  );
}
