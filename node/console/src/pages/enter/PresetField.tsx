import { useTranslation } from 'react-i18next';
import type { Preset } from '@/api/policy';
import { Select } from '@/ui/fields';

/** `keep` leaves the policy of an existing environment as it is. */
export type PresetChoice = Preset | 'keep';

export interface PresetFieldProps<T extends PresetChoice> {
  choices: readonly T[];
  value: T;
  onChange: (value: T) => void;
}

/** Asks which preset an environment starts with. */
export function PresetField<T extends PresetChoice>({ choices, value, onChange }: PresetFieldProps<T>) {
  const { t } = useTranslation('enter');
  const text = (kind: 'names' | 'texts', choice: PresetChoice) => t(`preset.${kind}.${choice}`);
  return (
    <Select
      label={t('preset.label')}
      hint={text('texts', value)}
      options={choices.map((id) => ({ id, label: text('names', id) }))}
      value={value}
      onChange={onChange}
    />
  );
}
