import { useTranslation } from 'react-i18next';
import { Checkbox, TextField } from '@/ui/fields';
import { Text } from '@/ui/Text';
import { toLine } from '@/values/text';
import tab from '../../tools.module.css';
import type { Subject } from './subject';
import styles from './undo.module.css';

/** What the owner has decided. */
export interface Decisions {
  /** Empty = all changes. */
  fields: string[];
  counters: string[];
  overwrite: boolean;
  removeInserted: boolean;
  /** As typed. */
  filter: string;
}

export const NO_DECISIONS: Decisions = { fields: [], counters: [], overwrite: false, removeInserted: false, filter: '' };

export interface OptionsProps {
  subject: Subject;
  value: Decisions;
  filterError: string | undefined;
  onChange: (changes: Partial<Decisions>) => void;
}

/** What narrows an undo, and what it does about other writes. */
export function Options({ subject: { fields, documentId }, value, filterError, onChange }: OptionsProps) {
  const { t } = useTranslation('history');
  const ownFilter = documentId && toLine({ type: 'object', fields: [['_id', documentId]] });
  const names = (list: 'fields' | 'counters') => {
    const chosen = value[list];
    const offered = [...new Set([...fields, ...chosen])];
    const set = (name: string, isOn: boolean) =>
      onChange({ [list]: isOn ? [...chosen, name] : chosen.filter((one) => one !== name) });
    return (
      offered.length > 0 && (
        <fieldset className={styles.group}>
          <legend>{t(`options.${list}`)}</legend>
          <div className={styles.names}>
            {offered.map((name) => (
              <Checkbox key={name} isSelected={chosen.includes(name)} onChange={(isOn) => set(name, isOn)}>
                <Text code>{name}</Text>
              </Checkbox>
            ))}
          </div>
          <p className={tab.hint}>{t(`options.${list}Hint`)}</p>
        </fieldset>
      )
    );
  };
  return (
    <section className={styles.options} aria-label={t('options.label')}>
      <div className={styles.group}>
        <TextField
          code
          label={t('options.filter')}
          placeholder={t('options.filterPlaceholder')}
          error={filterError}
          value={value.filter}
          onChange={(filter) => onChange({ filter })}
        />
        {ownFilter && (
          <Checkbox isSelected={value.filter === ownFilter} onChange={(isOn) => onChange({ filter: isOn ? ownFilter : '' })}>
            {t('options.onlyThis')}
          </Checkbox>
        )}
      </div>
      {names('fields')}
      {names('counters')}
      <div className={styles.group}>
        <Checkbox isSelected={value.overwrite} onChange={(overwrite) => onChange({ overwrite })}>
          {t('options.overwrite')}
        </Checkbox>
        <p className={tab.hint}>{t('options.overwriteHint')}</p>
      </div>
      <div className={styles.group}>
        <Checkbox
          isSelected={value.removeInserted && !value.fields.length}
          isDisabled={value.fields.length > 0}
          onChange={(removeInserted) => onChange({ removeInserted })}
        >
          {t('options.removeInserted')}
        </Checkbox>
        <p className={tab.hint}>{t('options.removeInsertedHint')}</p>
      </div>
    </section>
  );
}
