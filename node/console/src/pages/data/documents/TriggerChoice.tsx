import { useId } from 'react';
import { useTranslation } from 'react-i18next';
import type { Triggers } from '@/api/transport';
import type { TriggerRuns } from '@/api/types';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from '../history/undo/undo.module.css';

export interface TriggerChoiceProps {
  /** The triggers that would run, or could where their runs are not counted. */
  triggers: readonly TriggerRuns[];
  value: Triggers | undefined;
  onChange: (choice: Triggers) => void;
}

/** Asks whether a bulk update or an import runs the triggers of its collection. */
export function TriggerChoice({ triggers, value, onChange }: TriggerChoiceProps) {
  const { t } = useTranslation('data');
  const group = useId();
  if (!triggers.length) return null;
  return (
    <Note tone="warn">
      <ul className={styles.lines}>
        {triggers.map(({ function: owner, name, runs }) => (
          <li key={`${owner}/${name}`}>
            <Text>{t(runs ? 'triggers.runs' : 'triggers.mayRun', { name, function: owner, count: runs })}</Text>
          </li>
        ))}
      </ul>
      <p>{t('triggers.risk')}</p>
      <div role="radiogroup" aria-label={t('triggers.label')} className={styles.radios}>
        {(['skip', 'run'] as const).map((choice) => (
          <label key={choice}>
            <input type="radio" name={group} checked={value === choice} onChange={() => onChange(choice)} />
            {t(`triggers.${choice}`)}
          </label>
        ))}
      </div>
    </Note>
  );
}
