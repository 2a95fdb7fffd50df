import { Pencil, RotateCcw, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { queryClient } from '@/api/hooks';
import { changeSetting, useSettingChange } from '@/api/policy';
import type { PolicySetting } from '@/api/types';
import { notify, notifyError } from '@/app/notify';
import { Badge } from '@/ui/Badge';
import { IconButton } from '@/ui/Button';
import { Switch } from '@/ui/fields';
import { CallersForm } from './CallersForm';
import { NoFunction } from './NoFunction';
import styles from './policy.module.css';
import { functionOf } from './settings';
import { QuotaForm, RuleForm, UrlForm } from './ValueForms';
import { SettingValue, useSettingWords } from './words';

const FORMS: Partial<Record<string, typeof QuotaForm>> = { rule: RuleForm, url: UrlForm, callers: CallersForm };

interface SettingRowProps {
  env: string;
  setting: PolicySetting;
  refusal: string | undefined;
}

/** One setting: its value, whether that overrides the default, and the ways to change it. */
export function SettingRow({ env, setting, refusal }: SettingRowProps) {
  const { t } = useTranslation(['policy', 'common']);
  const { name, kind, value, presetValue, overridden } = setting;
  const { title, text } = useSettingWords()(name);
  const [isEditing, setEditing] = useState(false);
  const change = useSettingChange(env, name, value);
  const isOfFunction = functionOf(name) !== undefined;
  const shown = (change.isPending ? change.variables.set?.[0]?.value : undefined) ?? value;
  const Form = FORMS[kind] ?? QuotaForm;

  // The row of a function's rule is gone when its removal ends, so this must not depend on the component.
  const unset = () => {
    const restore = () =>
      changeSetting(env, name, [undefined, presetValue, value], { set: [{ name, value }] }).then(
        () => queryClient.invalidateQueries(),
        notifyError,
      );
    const undo = { label: t('common:undo'), onPress: () => void restore() };
    const done = () => notify(t(isOfFunction ? 'removed' : 'wasReset', { title }), undo);
    // `change` has reported the error.
    change.mutateAsync({ unset: [name] }).then(done, () => undefined);
  };

  return (
    <li>
      <div className={styles.about}>
        <strong>{title}</strong> <code>{name}</code>
        {text && <p className={styles.hint}>{text}</p>}
        {isOfFunction && <NoFunction env={env} setting={name} />}
      </div>
      <div className={styles.value}>
        {kind === 'switch' ? (
          <Switch
            isSelected={shown === 'true'}
            isDisabled={refusal !== undefined}
            onChange={(isOn) => change.mutate({ set: [{ name, value: String(isOn) }] })}
          >
            <span className="visually-hidden">{title} </span>
            <SettingValue kind={kind} value={shown} />
          </Switch>
        ) : (
          <SettingValue kind={kind} value={value} />
        )}
        {kind === 'callers' && !overridden && (
          <p className={styles.hint}>
            <Badge tone="warn">{t('callers.unconfirmed')}</Badge> {t('callers.confirm')}
          </p>
        )}
        {overridden && !isOfFunction && (
          <p className={styles.hint}>
            <Badge tone="accent">{t('overridden')}</Badge> {t('presetValue')}
            <SettingValue kind={kind} value={presetValue} />
          </p>
        )}
      </div>
      <div className={styles.actions}>
        {(overridden || isOfFunction) && (
          <IconButton
            small
            icon={isOfFunction ? Trash2 : RotateCcw}
            label={t(isOfFunction ? 'remove' : 'reset', { title })}
            whyNot={refusal}
            onPress={unset}
          />
        )}
        {kind !== 'switch' && (
          <IconButton small icon={Pencil} label={t('edit', { title })} whyNot={refusal} onPress={() => setEditing(true)} />
        )}
      </div>
      {isEditing && <Form env={env} setting={setting} onClose={() => setEditing(false)} />}
    </li>
  );
}
