import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';

export interface RollbackDialogProps {
  env: string;
  /** The version that would become live. */
  number: number;
  onConfirm: () => void;
  onClose: () => void;
}

/** What differs between the live version and another. The rollback stays possible if they cannot be compared. */
export function RollbackDialog({ env, number, onConfirm, onClose }: RollbackDialogProps) {
  const { t } = useTranslation(['site', 'common']);
  const { data, error, refetch } = useCall('SiteRollbacks/PlanSiteRollback', { env, number }, { staleMs: 0 });
  return (
    <Dialog
      isOpen
      width="wide"
      title={t('plan.title', { number })}
      onClose={onClose}
      actions={
        <Button kind="primary" onPress={onConfirm}>
          {t('makeLive')}
        </Button>
      }
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && (
        <Table
          label={t('plan.changes')}
          rows={data.changes}
          rowKey={({ kind, name }) => `${kind} ${name}`}
          empty={<p>{t('plan.same')}</p>}
          columns={[
            {
              id: 'name',
              title: t('common:name'),
              render: ({ kind, name }) =>
                kind === 'file' ? <Text code>{name}</Text> : t(name === 'fallback' ? 'fallback' : 'notFound'),
            },
            { id: 'live', title: t('liveVersion'), render: ({ live }) => <Text>{live ?? '–'}</Text> },
            { id: 'target', title: t('plan.target', { number }), render: ({ target }) => <Text>{target ?? '–'}</Text> },
          ]}
        />
      )}
      {data && data.omittedFiles > 0 && <Note>{t('plan.omitted', { count: data.omittedFiles })}</Note>}
    </Dialog>
  );
}
