import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { Balance } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { Bytes } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { Table } from '@/ui/Table';
import styles from '../cluster.module.css';

/** The load of each group. */
export function Groups({ balance: { groups, groupCount, automatic } }: { balance: Balance }) {
  const { t } = useTranslation('balance');
  const format = useFormat();
  const refusal = useAccess().whyNot('cluster.change');
  const [isSetting, setSetting] = useState(false);
  return (
    <Section
      title={t('groups.title')}
      actions={
        <Button small whyNot={refusal} onPress={() => setSetting(true)}>
          {t('count.title')}
        </Button>
      }
    >
      <Table
        label={t('groups.title')}
        rows={groups}
        rowKey={({ group }) => String(group)}
        columns={[
          {
            id: 'group',
            title: t('groups.group'),
            render: ({ group, environments }) => (
              <>
                <span className={styles.whole}>{t('group', { group })}</span>{' '}
                {group > groupCount &&
                  (environments ? (
                    <Badge tone="warn">{t(automatic ? 'groups.emptying' : 'groups.toEmpty')}</Badge>
                  ) : (
                    <Badge>{t('groups.unused')}</Badge>
                  ))}
              </>
            ),
          },
          { id: 'nodes', title: t('groups.nodes'), isExtra: true, render: ({ nodes }) => format.list(nodes) },
          {
            id: 'environments',
            title: t('groups.environments'),
            isNumber: true,
            render: (load) => format.number(load.environments),
          },
          { id: 'bytes', title: t('groups.bytes'), isNumber: true, render: ({ bytes }) => <Bytes value={bytes} /> },
          { id: 'rate', title: t('groups.rate'), isNumber: true, render: (load) => format.rate(load.operationsPerSecond ?? 0) },
        ]}
      />
      {isSetting && <CountDialog current={groupCount} onClose={() => setSetting(false)} />}
    </Section>
  );
}

function CountDialog({ current, onClose }: { current: number; onClose: () => void }) {
  const { t } = useTranslation('balance');
  const [text, setText] = useState(String(current));
  const count = Number(text);
  const problem = Number.isInteger(count) && count > 0 ? undefined : t('count.invalid');
  const change = useChange(() => call('Placement/SetGroupCount', { count }, { repeatable: true }), {
    refreshes: ['Placement/GetBalance', 'Cluster/Status', 'Audit/ReadAudit'],
    onDone: () => notify(t('count.done', { total: count })),
    quiet: true,
  });
  return (
    <FormDialog
      title={t('count.title')}
      action={t('count.action')}
      whyNot={problem}
      onSubmit={() => change.mutateAsync()}
      onClose={onClose}
    >
      <TextField autoFocus type="number" label={t('count.label')} value={text} onChange={setText} error={problem} />
      <p>{t('count.effect')}</p>
    </FormDialog>
  );
}
