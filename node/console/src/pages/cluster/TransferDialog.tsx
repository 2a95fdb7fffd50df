import { Crown } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { originOf } from '@/api/eachNode';
import { useChange } from '@/api/hooks';
import type { GroupStatus, StatusResponse } from '@/api/types';
import { notify } from '@/app/notify';
import { Button } from '@/ui/Button';
import { Dialog } from '@/ui/Dialog';
import { ErrorNote } from '@/ui/notes';
import styles from './cluster.module.css';
import { useVerdictText, VerdictLine } from './VerdictLine';
import { judgeTransfer } from './verdicts';

export interface TransferDialogProps {
  status: StatusResponse;
  group: GroupStatus;
  onClose: () => void;
}

/** Hands the leadership of a group to another node. */
export function TransferDialog({ status, group, onClose }: TransferDialogProps) {
  const { t } = useTranslation('cluster');
  const text = useVerdictText();
  // Only who leads can hand over. Behind a proxy or a public name, the page cannot address it.
  const leader = status.nodes.find(({ id }) => id === group.leader);
  const origin = leader && originOf(leader.httpAddress);
  const transfer = useChange((node: number) => call('Cluster/TransferLeader', { group: group.id, node }, { node: origin }), {
    quiet: true,
    refreshes: ['Cluster/Status'],
  });
  const start = (node: number) =>
    transfer.mutate(node, {
      onSuccess: () => {
        notify(t('transfer.done', { node, group: group.id }));
        onClose();
      },
    });
  const others = group.replicas.filter(({ node }) => node !== group.leader);
  return (
    <Dialog isOpen title={t('transfer.title', { group: group.id })} width="medium" onClose={onClose}>
      <div className={styles.form}>
        <p>{group.leader ? t('transfer.now', { node: group.leader }) : t('transfer.nobody')}</p>
        <ul className={styles.choices}>
          {others.map(({ node }) => {
            const verdict = judgeTransfer(status, group, node);
            return (
              <li key={node}>
                <div>
                  <strong>{t('node', { id: node })}</strong>
                  <VerdictLine verdict={verdict} />
                </div>
                <Button
                  icon={Crown}
                  isPending={transfer.isPending && transfer.variables === node}
                  whyNot={verdict.tone === 'danger' ? text(verdict) : undefined}
                  onPress={() => start(node)}
                >
                  {t('transfer.to', { node })}
                </Button>
              </li>
            );
          })}
        </ul>
        <p className={styles.hint}>{t('transfer.hint')}</p>
        {leader && !origin && <p className={styles.hint}>{t('transfer.indirect')}</p>}
        {transfer.error && <ErrorNote error={transfer.error} />}
      </div>
    </Dialog>
  );
}
