import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { permits } from '@/api/access';
import { useCall } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { usePlace } from '@/app/place';
import { Checkbox, TextField } from '@/ui/fields';
import { Text } from '@/ui/Text';
import styles from './form.module.css';

export interface EditorsProps {
  names: readonly string[];
  onChange: (names: string[]) => void;
}

const namesIn = (text: string) =>
  text
    .toLowerCase()
    .split(/[\s,，、]+/)
    .filter(Boolean);

/** The operators who may use a form. Their names can always be typed, and also ticked by those who may list operators. */
export function Editors({ names, onChange }: EditorsProps) {
  const { t } = useTranslation('forms');
  const { env } = usePlace();
  const [typed, setTyped] = useState('');
  const { data } = useCall('Operators/ListOperators', useAccess().can('operator.view') ? {} : undefined);
  const candidates = data?.operators.filter(({ roles }) => !permits(roles, 'data.write', env)) ?? [];
  return (
    <>
      <TextField
        code
        label={t('define.editorNames')}
        value={namesIn(typed).join() === names.join() ? typed : names.join(', ')}
        onChange={(text) => {
          setTyped(text);
          onChange(namesIn(text));
        }}
      />
      <div className={styles.line}>
        {candidates.map(({ name }) => (
          <Checkbox
            key={name}
            isSelected={names.includes(name)}
            onChange={(isSelected) => onChange(isSelected ? [...names, name] : names.filter((other) => other !== name))}
          >
            <Text>{name}</Text>
          </Checkbox>
        ))}
      </div>
    </>
  );
}
