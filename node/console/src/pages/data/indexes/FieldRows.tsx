import { ArrowUp, Plus, X } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { Button, IconButton } from '@/ui/Button';
import { ComboBox, type Suggestion } from '@/ui/ComboBox';
import { Select } from '@/ui/fields';
import { isTextPath, type NeededField, TEXT_PREFIX, withoutText } from '@/values/indexFields';
import styles from './indexes.module.css';

const ORDERS = ['ascending', 'descending', 'geo', 'text'] as const;
type Order = (typeof ORDERS)[number];

const orderOf = ({ path, descending, geo }: NeededField): Order =>
  isTextPath(path) ? 'text' : geo ? 'geo' : descending ? 'descending' : 'ascending';

function fieldOf(path: string, order: Order): NeededField {
  if (order === 'text') return { path: TEXT_PREFIX + path };
  return order === 'ascending' ? { path } : { path, [order]: true };
}

export interface FieldRowsProps {
  fields: readonly NeededField[];
  onChange: (fields: readonly NeededField[]) => void;
  suggestions: readonly Suggestion[];
}

/** The fields of an index in the order of their significance. */
export function FieldRows({ fields, onChange, suggestions }: FieldRowsProps) {
  const { t } = useTranslation(['dataTools', 'common']);
  const replace = (at: number, field: NeededField) => onChange(fields.with(at, field));
  const moveUp = (at: number) => {
    const [field] = fields.slice(at, at + 1);
    if (field) onChange(fields.toSpliced(at, 1).toSpliced(at - 1, 0, field));
  };
  const orders = ORDERS.map((id) => ({ id, label: t(`indexes.orders.${id}`) }));
  return (
    <div className={styles.rows} role="group" aria-label={t('indexes.fields')}>
      {fields.map((field, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a field is its place; its name changes while one types.
        <div key={at} className={styles.row}>
          <div className={styles.path}>
            <ComboBox
              label={t('indexes.field', { place: at + 1 })}
              hideLabel
              code
              placeholder={t('indexes.path')}
              value={withoutText(field.path)}
              suggestions={suggestions}
              onChange={(path) => replace(at, fieldOf(path, orderOf(field)))}
            />
          </div>
          <Select
            label={t('indexes.order', { place: at + 1 })}
            hideLabel
            value={orderOf(field)}
            options={orders}
            onChange={(order) => replace(at, fieldOf(withoutText(field.path), order))}
          />
          <IconButton
            icon={ArrowUp}
            label={t('indexes.moveUp', { place: at + 1 })}
            whyNot={at ? undefined : t('indexes.isFirst')}
            onPress={() => moveUp(at)}
          />
          <IconButton
            icon={X}
            label={t('indexes.removeField', { place: at + 1 })}
            whyNot={fields.length > 1 ? undefined : t('indexes.problems.noField')}
            onPress={() => onChange(fields.toSpliced(at, 1))}
          />
        </div>
      ))}
      <span>
        <Button small icon={Plus} onPress={() => onChange([...fields, { path: '' }])}>
          {t('indexes.addField')}
        </Button>
      </span>
    </div>
  );
}
