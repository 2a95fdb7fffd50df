import { KeyRound, Pencil, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useAsOpened } from '@/api/conditional';
import type { FunctionInfo } from '@/api/types';
import { useAccess } from '@/app/access';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Note } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { useVariables } from './useVariables';
import { VariableForm } from './VariableForm';

interface Variable {
  name: string;
  /** Undefined of secrets, which nobody can read back. */
  value: string | undefined;
}

type Front = { kind: 'variable' | 'secret'; name?: string; value?: string | undefined } | { kind: 'remove'; name: string };

export interface VariablesProps {
  env: string;
  info: FunctionInfo;
  /** Why nothing can be changed. */
  refusal: string | undefined;
}

/** What the function finds in `process.env`. */
export function Variables({ env, info, refusal }: VariablesProps) {
  const { t } = useTranslation(['functions', 'common']);
  const hidden = useAccess().whyNot('data.read');
  const [front, setFront] = useState<Front>();
  const close = () => setFront(undefined);
  const changes = useVariables(env, info.name, close);
  // The page cannot compare the values of secrets, so the whole function must be unchanged.
  const opened = useAsOpened(front !== undefined, 'Functions/Describe', { env, name: info.name });
  const variables: Variable[] = [
    ...Object.entries(info.variables).map(([name, value]) => ({ name, value })),
    ...info.secrets.map((name) => ({ name, value: undefined })),
  ].sort((a, b) => (a.name < b.name ? -1 : 1));
  return (
    <Section
      title={t('variables.title')}
      actions={
        <span>
          <Button small icon={KeyRound} whyNot={refusal} onPress={() => setFront({ kind: 'secret' })}>
            {t('variables.addSecret')}
          </Button>{' '}
          <Button small icon={Plus} whyNot={refusal} onPress={() => setFront({ kind: 'variable' })}>
            {t('variables.add')}
          </Button>
        </span>
      }
    >
      {hidden && <Note>{t('variables.hidden')}</Note>}
      <Table
        label={t('variables.title')}
        rows={variables}
        rowKey={({ name }) => name}
        empty={<p>{t('variables.none')}</p>}
        columns={[
          { id: 'name', title: t('common:name'), render: ({ name }) => <Text code>{name}</Text> },
          {
            id: 'value',
            title: t('variables.value'),
            render: ({ value }) => (value === undefined ? <Badge>{t('variables.secret')}</Badge> : <Text code>{value}</Text>),
          },
        ]}
        actions={({ name, value }) => (
          <>
            <IconButton
              small
              icon={Pencil}
              label={t('triggers.edit', { name })}
              whyNot={refusal}
              onPress={() => setFront({ kind: value === undefined ? 'secret' : 'variable', name, value })}
            />
            <IconButton
              small
              icon={Trash2}
              label={t('triggers.remove', { name })}
              whyNot={refusal}
              onPress={() => (value === undefined ? setFront({ kind: 'remove', name }) : changes.remove(name, value))}
            />
          </>
        )}
      />
      {(front?.kind === 'variable' || front?.kind === 'secret') && (
        <VariableForm
          isSecret={front.kind === 'secret'}
          name={front.name}
          value={front.value}
          taken={variables.map(({ name }) => name)}
          onClose={close}
          onSave={(name, value) =>
            front.kind === 'secret' ? changes.saveSecret(name, value, opened) : changes.save(name, front.value, value)
          }
        />
      )}
      <ConfirmByName
        isOpen={front?.kind === 'remove'}
        onClose={close}
        title={t('variables.removeSecret')}
        name={front?.name ?? ''}
        losses={[t('variables.lostValue')]}
        action={t('common:remove')}
        onConfirm={() => changes.removeSecret(front?.name ?? '', opened)}
      />
      {changes.conflict}
    </Section>
  );
}
