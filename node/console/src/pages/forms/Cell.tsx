import { useTranslation } from 'react-i18next';
import type { BsonDocument, Form, FormField } from '@/api/types';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import { summary } from '@/values/text';
import { dateMs } from '@/values/value';
import styles from './forms.module.css';
import { inputOf, storedIn } from './inputs';
import { StoredPicture } from './Picture';

const CHARS_MAX = 60;

/** A value as its field presents it, or as plain text if it does not fit the field. */
export function Cell({ form, row, field }: { form: Form; row: BsonDocument; field: FormField }) {
  const { t } = useTranslation('common');
  const format = useFormat();
  const value = storedIn(row, field);
  const input = inputOf(field, value, true);
  if (input === '') return null;
  if (input && field.kind === 'image') return <StoredPicture form={form} row={row} field={field} />;
  const text = () => {
    if (input === undefined) return summary(value, CHARS_MAX);
    if (value.type === 'bool') return t(input === 'true' ? 'yes' : 'no');
    if (value.type === 'date') return format.dateTime(dateMs(value.text));
    return summary({ type: 'string', text: input.replace(/\s*[\r\n]\s*/g, ' ') }, CHARS_MAX);
  };
  return <Text className={styles.cell}>{text()}</Text>;
}
