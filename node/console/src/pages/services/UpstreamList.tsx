import { Pencil, Plus, Server, Sparkles, Trash2 } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useAsOpened } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { EmptyState } from '@/ui/notes';
import { Table, type TableColumn } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './services.module.css';

const KINDS = {
  ai: { icon: Sparkles, list: 'Upstreams/ListAiProviders', remove: 'Upstreams/RemoveAiProvider' },
  services: { icon: Server, list: 'Upstreams/ListServices', remove: 'Upstreams/RemoveService' },
} as const;

export interface FormProps<T> {
  env: string;
  /** Undefined = a new one. */
  stored: T | undefined;
  taken: readonly string[];
  onClose: () => void;
}

interface UpstreamListProps<T> {
  env: string;
  kind: keyof typeof KINDS;
  rows: readonly T[];
  /** Those after the name. */
  columns: readonly TableColumn<T>[];
  Form: (props: FormProps<T>) => ReactNode;
}

/** Services or AI providers, with the means to add, change and remove them. */
export function UpstreamList<T extends { name: string }>({ env, kind, rows, columns, Form }: UpstreamListProps<T>) {
  const { t } = useTranslation(['services', 'common']);
  const { whyNot } = useAccess();
  const [cannotSet, cannotRemove] = [whyNot('cluster.change'), whyNot('function.change')];
  const [editing, setEditing] = useState<{ stored?: T }>();
  const [removing, setRemoving] = useState<string>();
  const condition = useAsOpened(removing !== undefined, KINDS[kind].list, { env });
  const remove = useChange((name: string) => call(KINDS[kind].remove, { env, name }, { condition }), {
    refreshes: [KINDS[kind].list],
    onDone: () => notify(t('removed', { name: removing ?? '' })),
    quiet: true,
  });
  return (
    <>
      <Toolbar>
        <p className={styles.lead}>{t(`${kind}.text`)}</p>
        <Space>
          <Button small kind="primary" icon={Plus} whyNot={cannotSet} onPress={() => setEditing({})}>
            {t(`${kind}.add`)}
          </Button>
        </Space>
      </Toolbar>
      <Table
        label={t(`tabs.${kind}`)}
        rows={rows}
        rowKey={({ name }) => name}
        empty={<EmptyState icon={KINDS[kind].icon} title={t(`${kind}.none`)} />}
        columns={[{ id: 'name', title: t('common:name'), render: ({ name }) => <Text code>{name}</Text> }, ...columns]}
        actions={(stored) => (
          <>
            <IconButton
              small
              icon={Pencil}
              label={t(`${kind}.change`)}
              whyNot={cannotSet}
              onPress={() => setEditing({ stored })}
            />
            <IconButton
              small
              icon={Trash2}
              label={t(`${kind}.remove`)}
              whyNot={cannotRemove}
              onPress={() => setRemoving(stored.name)}
            />
          </>
        )}
      />
      {editing && (
        <Form
          env={env}
          stored={editing.stored}
          taken={editing.stored ? [] : rows.map(({ name }) => name)}
          onClose={() => setEditing(undefined)}
        />
      )}
      {removing !== undefined && (
        <ConfirmByName
          isOpen
          onClose={() => setRemoving(undefined)}
          title={t(`${kind}.remove`)}
          name={removing}
          losses={[t(`${kind}.lost`)]}
          action={t('common:remove')}
          onConfirm={() => remove.mutateAsync(removing)}
        />
      )}
    </>
  );
}

/** The values of a form's text fields, and the properties of each field. */
export function useFields<Name extends string>(initial: Record<Name, string>) {
  const [typed, setTyped] = useState(initial);
  const field = (name: Name) => ({
    value: typed[name],
    onChange: (value: string) => setTyped((before) => ({ ...before, [name]: value })),
  });
  return [(name: Name) => typed[name].trim(), field] as const;
}

export const isCount = (text: string): boolean => /^\d{1,9}$/.test(text);

export const Long = ({ children }: { children: string }) => (
  <Text code className={styles.long}>
    {children}
  </Text>
);
