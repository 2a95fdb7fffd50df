import { useTranslation } from 'react-i18next';
import { Checkbox, Select, TextField } from '@/ui/fields';
import styles from '../documents.module.css';
import type { Options } from './rows';

/** The options with a fixed set of values. */
const CHOICES = {
  format: ['jsonl', 'json', 'csv', 'xlsx', 'bson'],
  encoding: ['utf-8', 'gb18030', 'big5', 'euc-kr', 'utf-16le', 'utf-16be', 'windows-1252'],
  separator: [',', ';', 'tab', '|'],
  spaces: ['keep', 'skip'],
  date_order: ['dmy', 'mdy'],
  decimal: ['point', 'comma'],
  layout: ['lines', 'array', 'wrapped', 'keyed'],
  product: ['none', 'wx-cloud', 'leancloud', 'unicloud', 'mongodb', 'firestore'],
  long_numbers: ['text', 'round'],
  reformatted: ['keep', 'import'],
} as const;
const TEXTS = ['timezone', 'sheet', 'from', 'id_field'] as const;
const NUMBERS = ['header_row', 'unit_rows', 'footer_rows'] as const;
const LISTS = ['fields', 'types', 'convert'] as const;
const SWITCHES = ['no_quotes', 'keep_apostrophes', 'flat_names', 'fill_merged', 'keep_last_key'] as const;
const OF_TABLES = ['infer_types', 'infer_dates', 'ignore_base'] as const;
/** A comma that does not follow a type is part of a column's name. */
const AFTER_TYPE = /(?<=:(?:string|int|double|bool|date|objectid|json)),/;

type Choice = keyof typeof CHOICES;
type Name = Choice | (typeof TEXTS | typeof NUMBERS | typeof LISTS | typeof SWITCHES | typeof OF_TABLES)[number];

export interface ReadingOptionsProps {
  options: Options;
  onChange: (options: Options) => void;
  /** Whether the file has columns. */
  isTable: boolean;
}

/** Overrides what is detected. Each label has the CLI flag, by which the node's messages name the option. */
export function ReadingOptions({ options, onChange, isTable }: ReadingOptionsProps) {
  const { t } = useTranslation('data');
  const label = (name: Name): string => `${t(`import.options.${name}`)} (--${name.replaceAll('_', '-')})`;
  const text = (name: Name): string => String(options[name] ?? '');
  const set = (name: Name, value: Options[string]): void => onChange({ ...options, [name]: value });
  const checkbox = (name: Name) => (
    <Checkbox key={name} isSelected={options[name] === true} onChange={(isOn) => set(name, isOn)}>
      {label(name)}
    </Checkbox>
  );
  const changesDocuments = options.conflict === 'merge' || options.conflict === 'replace';
  const field = (name: Name, parse: (typed: string) => Options[string], type: 'text' | 'number' = 'text') => (
    <TextField
      key={name}
      type={type}
      label={label(name)}
      value={text(name)}
      onChange={(typed) => set(name, typed ? parse(typed) : undefined)}
    />
  );
  return (
    <>
      {isTable && OF_TABLES.filter((name) => name !== 'ignore_base' || changesDocuments).map(checkbox)}
      <details className={styles.readingOptions}>
        <summary>{t('import.moreOptions')}</summary>
        <div>
          {(Object.keys(CHOICES) as Choice[]).map((name) => (
            <Select
              key={name}
              label={label(name)}
              value={text(name)}
              onChange={(id) => set(name, id || undefined)}
              options={['', ...CHOICES[name]].map((id) => ({ id, label: id || t('import.automatic') }))}
            />
          ))}
          {TEXTS.map((name) => field(name, String))}
          {NUMBERS.map((name) => field(name, Number, 'number'))}
          {LISTS.map((name) => field(name, (typed) => typed.split(name === 'types' ? AFTER_TYPE : ',')))}
          {SWITCHES.map(checkbox)}
        </div>
      </details>
    </>
  );
}
