import { Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useCall, useChange } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button, IconButton } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { nameProblem } from './environmentName';
import styles from './settings.module.css';

const addAlias = (env: string, alias: string) => call('Aliases/AddAlias', { env, alias }, { repeatable: true });

/** Other names of an environment, such as the one that it had on the vendor's cloud. */
export function Aliases({ env }: { env: string }) {
  const { t } = useTranslation(['settings', 'common']);
  const refusal = useAccess().whyNot('schema.change');
  const [isAdding, setAdding] = useState(false);
  const { data, error, refetch } = useCall('Aliases/ListAliases', { env });
  const restore = useChange((alias: string) => addAlias(env, alias), { refreshes: ['Aliases/ListAliases'] });
  const remove = useChange((alias: string) => call('Aliases/RemoveAlias', { env, alias }).then(() => alias), {
    refreshes: ['Aliases/ListAliases'],
    onDone: (alias) => notify(t('aliases.removed', { alias }), { label: t('common:undo'), onPress: () => restore.mutate(alias) }),
  });
  return (
    <Section
      title={t('aliases.title', { env })}
      actions={
        <Button small icon={Plus} whyNot={refusal} onPress={() => setAdding(true)}>
          {t('aliases.add')}
        </Button>
      }
    >
      <p className={styles.hint}>{t('aliases.text')}</p>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {data && data.aliases.length > 0 && (
        <Table
          label={t('aliases.title', { env })}
          rows={data.aliases}
          rowKey={(alias) => alias}
          columns={[{ id: 'alias', title: t('aliases.alias'), render: (alias) => <Text code>{alias}</Text> }]}
          actions={(alias) => (
            <IconButton small icon={Trash2} label={t('aliases.remove')} whyNot={refusal} onPress={() => remove.mutate(alias)} />
          )}
        />
      )}
      {isAdding && <AddAlias env={env} taken={[env, ...(data?.aliases ?? [])]} onClose={() => setAdding(false)} />}
    </Section>
  );
}

function AddAlias({ env, taken, onClose }: { env: string; taken: readonly string[]; onClose: () => void }) {
  const { t } = useTranslation(['settings', 'common']);
  const [typed, setTyped] = useState('');
  const alias = typed.trim();
  const add = useChange(() => addAlias(env, alias), { refreshes: ['Aliases/ListAliases'], quiet: true });
  // The list may already have the new alias while the dialog is closing.
  const kind = nameProblem(alias, add.isPending ? [] : taken);
  const problem = kind && (kind === 'taken' ? t('aliases.taken') : t(`create.problems.${kind}`));
  return (
    <FormDialog
      title={t('aliases.add')}
      action={t('common:add')}
      whyNot={problem}
      onSubmit={() => add.mutateAsync()}
      onClose={onClose}
    >
      <TextField
        label={t('aliases.alias')}
        code
        autoFocus
        placeholder="cloud1-abc"
        hint={t('aliases.hint')}
        error={alias ? problem : undefined}
        value={typed}
        onChange={setTyped}
      />
    </FormDialog>
  );
}
