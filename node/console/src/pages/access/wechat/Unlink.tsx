import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { Button } from '@/ui/Button';

/** Removes the link between an operator and a WeChat account. */
export function Unlink({ name }: { name: string }) {
  const { t } = useTranslation('wechatSignIn');
  const unlink = useChange(() => call('WechatSignIn/UnlinkWechat', { name }), {
    refreshes: ['WechatSignIn/GetWechatSignIn', 'Audit/ReadAudit'],
    onDone: () => notify(t('unlinked', { name })),
  });
  return (
    <Button small isPending={unlink.isPending} onPress={() => unlink.mutate()}>
      {t('unlink')}
    </Button>
  );
}
