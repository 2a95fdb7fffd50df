import { Pencil, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useAsOpened } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { FunctionInfo } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { go } from '@/app/place';
import { Button } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Facts } from '@/ui/Facts';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import { keepDraft } from '../code/drafts';
import { type Limits, limitsPart } from '../config/parts';
import { useConfig } from '../config/useConfig';
import { Callers } from './Callers';
import { InvokeRule } from './InvokeRule';
import { LimitsForm } from './LimitsForm';
import { Sharing } from './Sharing';
import { Variables } from './Variables';

export interface SettingsTabProps {
  env: string;
  info: FunctionInfo;
  /** How many there are. */
  versions: number;
}

/** What calls may use, what the function is told, and its end. */
export function SettingsTab({ env, info, versions }: SettingsTabProps) {
  const { t } = useTranslation(['functions', 'common']);
  const format = useFormat();
  const refusal = useAccess().whyNot('function.change');
  const [front, setFront] = useState<'limits' | 'delete'>();
  // The page keeps reading the function, but a conflict is a change since the form opened.
  const [opened, setOpened] = useState<Limits>();
  const close = () => setFront(undefined);
  const { save, conflict } = useConfig(env, info.name, close);
  const config = info.version?.config;
  const limits = config && limitsPart.of(config);
  const editLimits = () => {
    setOpened(limits);
    setFront('limits');
  };
  const condition = useAsOpened(front === 'delete', 'Functions/Describe', { env, name: info.name });
  const remove = useChange(() => call('Functions/Delete', { env, name: info.name }, { repeatable: true, condition }), {
    refreshes: ['Functions/List'],
    quiet: true,
    onDone: () => {
      keepDraft(env, info.name, undefined);
      notify(t('settings.deleted', { name: info.name }));
      go(['functions']);
    },
  });
  const triggers = config ? config.timers.length + config.changes.length + config.httpPaths.length : 0;
  const told = Object.keys(info.variables).length + info.secrets.length;
  return (
    <>
      <Section
        title={t('settings.limits')}
        actions={
          <Button small icon={Pencil} whyNot={refusal} onPress={editLimits}>
            {t('common:edit')}
          </Button>
        }
      >
        {limits && (
          <Facts
            facts={[
              { label: t('settings.timeout'), value: format.duration(limits.timeoutS * 1000) },
              { label: t('settings.memory'), value: format.bytes(limits.memoryMib * 1024 ** 2) },
              { label: t('settings.concurrency'), value: format.number(limits.concurrency) },
              { label: t('settings.handler'), value: <Text code>{limits.handler}</Text> },
              {
                label: t('settings.hosts'),
                value: limits.allowedHosts.length ? <Text code>{limits.allowedHosts.join(', ')}</Text> : t('settings.allHosts'),
              },
              { label: t('settings.cutOff'), value: t(limits.repeatable ? 'settings.repeated' : 'settings.notRepeated') },
            ]}
          />
        )}
      </Section>
      <Sharing env={env} name={info.name} />
      <Callers env={env} name={info.name} />
      <InvokeRule env={env} info={info} />
      <Variables env={env} info={info} refusal={refusal} />
      <Section title={t('settings.end')}>
        <div>
          <Button kind="danger" icon={Trash2} whyNot={refusal} onPress={() => setFront('delete')}>
            {t('settings.delete')}
          </Button>
        </div>
      </Section>
      {front === 'limits' && opened && (
        <LimitsForm limits={opened} onClose={close} onSave={(next) => save(limitsPart, opened, next)} />
      )}
      {conflict}
      <ConfirmByName
        isOpen={front === 'delete'}
        onClose={close}
        title={<Text>{t('settings.deleteTitle', { name: info.name })}</Text>}
        name={info.name}
        losses={[
          t('settings.lostVersions', { count: versions }),
          ...(triggers ? [t('settings.lostTriggers', { count: triggers })] : []),
          ...(told ? [t('settings.lostVariables', { count: told })] : []),
        ]}
        remedy={t('settings.noRemedy')}
        action={t('common:delete')}
        onConfirm={() => remove.mutateAsync()}
      />
    </>
  );
}
