import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import type { Balance } from '@/api/types';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { FormDialog } from '@/ui/FormDialog';
import { Select } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { ErrorNote, Note } from '@/ui/notes';

/** Environments can change groups while the dialog is open. */
const EVERY_MS = 5_000;

/** Moves an environment to another group. */
export function MoveDialog({ balance, onClose }: { balance: Balance; onClose: () => void }) {
  const { t } = useTranslation('balance');
  const format = useFormat();
  const [env, setEnv] = useState(usePlace().env);
  const [chosen, setChosen] = useState('');
  const { data, error, refetch } = useCall('Cluster/ListEnvironments', {}, { everyMs: EVERY_MS, staleMs: 0 });
  const environments = data?.environments ?? [];
  const from = environments.find(({ name }) => name === env)?.group;
  const targets = balance.groups.filter(({ group }) => group <= balance.groupCount && group !== from);
  const to = targets.find(({ group }) => String(group) === chosen)?.group;
  const move = useChange(() => call('Placement/MoveEnvironment', { env, group: to }, { repeatable: true }), {
    refreshes: ['Placement/ListMoves', 'Placement/GetBalance', 'Audit/ReadAudit'],
    onDone: ({ toGroup }) => notify(t('move.started', { env, group: toGroup })),
    quiet: true,
  });
  return (
    <FormDialog
      title={t('move.title')}
      action={t('move.action')}
      whyNot={to ? undefined : t('move.choose')}
      onSubmit={() => move.mutateAsync()}
      onClose={onClose}
    >
      {error && <ErrorNote error={error} onRetry={refetch} />}
      <Select
        label={t('environment')}
        hint={from && t('move.from', { group: from })}
        value={env}
        onChange={setEnv}
        options={environments.map(({ name }) => ({ id: name, label: name }))}
      />
      <Select
        label={t('move.target')}
        error={targets.length ? undefined : t('move.noTarget')}
        value={String(to ?? '')}
        onChange={setChosen}
        options={[
          { id: '', label: t('move.choose') },
          ...targets.map(({ group, environments: count, bytes }) => ({
            id: String(group),
            label: t('move.option', { group, count, size: format.bytes(bytes) }),
          })),
        ]}
      />
      <p>{t('move.effect')}</p>
      {balance.automatic && <Note>{t('move.automatic')}</Note>}
    </FormDialog>
  );
}
