import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Toolbar } from '@/app/Page';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { Text } from '@/ui/Text';

const METHODS = {
  retry: 'Wechat/RetryPayNotice',
  discard: 'Wechat/DiscardPayNotice',
} as const;
type Action = keyof typeof METHODS;

/** Delivers or discards all notices that are held because of a restore or an undo. */
export function UndoneNotices({ env }: { env: string }) {
  const { t } = useTranslation('wechat');
  const refusal = useAccess().whyNot('data.write');
  const { data: status } = useCall('Payments/GetPayStatus', { env });
  const [chosen, setChosen] = useState<Action>();
  const change = useChange((action: Action) => call(METHODS[action], { env, id: 'undone' }), {
    refreshes: ['Wechat/ListPayNotices', 'Payments/GetPayStatus'],
    onDone: () => notify(t(chosen === 'discard' ? 'notices.discarded' : 'notices.scheduled')),
    quiet: true,
  });
  if (!status?.undoneNotices) return null;
  return (
    <>
      <Toolbar>
        <Button kind="primary" whyNot={refusal} onPress={() => setChosen('retry')}>
          {t('undone.retry')}
        </Button>
        <Button whyNot={refusal} onPress={() => setChosen('discard')}>
          {t('undone.discard')}
        </Button>
      </Toolbar>
      {chosen && (
        <FormDialog
          title={t('status.undoneNotices', { count: status.undoneNotices })}
          action={t(`undone.${chosen}`)}
          isDanger={chosen === 'discard'}
          onSubmit={() => change.mutateAsync(chosen)}
          onClose={() => setChosen(undefined)}
          hasChanges={false}
        >
          <Text>{t(`undone.${chosen}Effect`)}</Text>
        </FormDialog>
      )}
    </>
  );
}
