import { ListFilter } from 'lucide-react';
import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useUtc } from '@/app/preferences';
import { Button, IconButton } from '@/ui/Button';
import type { Suggestion } from '@/ui/ComboBox';
import { SearchField } from '@/ui/fields';
import { JsonError } from '@/values/json';
import { Builder } from './Builder';
import { type Conditions, toConditions, toFilter } from './conditions';
import styles from './filter.module.css';
import { isId, readFilter, writeFilter } from './text';

/** A filter that is not in force yet. */
interface Draft {
  /** The one in force when it was begun; another one ends the draft. */
  of: string;
  text: string;
  /** As the builder has it, with rows that say nothing yet. */
  conditions?: Conditions;
}

export interface FilterBarProps {
  /** The filter in force, as it was written. */
  filter: string;
  onChange: (filter: string) => void;
  fields: readonly Suggestion[];
}

/** A filter as text and, below it, as rows of a builder: each follows the other. */
export function FilterBar({ filter, onChange, fields }: FilterBarProps) {
  const { t } = useTranslation(['data', 'ui']);
  const [isOpen, setOpen] = useState(false);
  const [begun, setBegun] = useState<Draft>();
  const draft = begun?.of === filter ? begun : { of: filter, text: filter };

  const read = () => {
    try {
      return { value: readFilter(draft.text) };
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      return { problem: t(error.problem, { ns: 'syntax' }) };
    }
  };
  const { value, problem } = read();
  const apply = (event?: FormEvent) => {
    event?.preventDefault();
    // A pasted `_id` stays as it is; a filter is rewritten as JSON, which shows how it was understood.
    if (value) onChange(isId(draft.text) ? draft.text.trim() : writeFilter(value));
  };
  const isUtc = useUtc();
  const write = (conditions: Conditions) => setBegun({ of: filter, text: writeFilter(toFilter(conditions, isUtc)), conditions });

  return (
    <form className={styles.filter} onSubmit={apply}>
      <div className={styles.line}>
        <IconButton
          icon={ListFilter}
          kind="plain"
          label={t('filter.builder')}
          isPressed={isOpen}
          onPress={() => setOpen(!isOpen)}
        />
        <SearchField
          isPageFilter
          label={t('filter.label')}
          placeholder={t('filter.placeholder')}
          value={draft.text}
          onChange={(text) => (text ? setBegun({ of: filter, text }) : onChange(''))}
        />
        <Button type="submit" kind={draft.text === filter ? 'plain' : 'primary'} whyNot={problem}>
          {t('filter.apply')}
        </Button>
      </div>
      {problem && !isOpen && <p className={styles.problem}>{problem}</p>}
      {value && !isOpen && isId(draft.text) && <p className={styles.byId}>{t('filter.byId')}</p>}
      {isOpen && (
        <Builder
          conditions={draft.conditions ?? (value && toConditions(value))}
          problem={problem}
          text={draft.text}
          fields={fields}
          onChange={write}
          onText={(text) => setBegun({ of: filter, text })}
        />
      )}
    </form>
  );
}
