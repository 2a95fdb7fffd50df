// A field that names a document of another collection, shown by that document's label.
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { BsonDocument, Form, FormField } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { keyOf, readId } from '@/pages/data/documents/id';
import { SearchField, Select } from '@/ui/fields';
import { ErrorNote } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { useSummary } from '@/ui/ValueText';
import { decode, encode } from '@/values/value';
import { labelOf } from './form';
import styles from './forms.module.css';
import { storedIn } from './inputs';
import { useSearchText } from './useRows';

const OFFERED_MAX = 50;
const LABEL_CHARS_MAX = 60;
const STALE_MS = 60_000;

function useTargetLabel(field: FormField): (target: BsonDocument) => string {
  const { t } = useTranslation('forms');
  const summarize = useSummary();
  return (target) => {
    const value = storedIn(target, { name: field.reference?.labelField ?? '' });
    return (value.type !== 'null' && summarize(value, LABEL_CHARS_MAX)) || t('reference.unnamed');
  };
}

/** The label of the document `id`, which is written as `writeId` does. */
function useTarget({ env, collection }: Form, field: FormField, id: string): { label: string; exists: boolean } {
  const { t } = useTranslation('forms');
  const labelOfTarget = useTargetLabel(field);
  const request = id ? { env, collection, targetsOf: field.name, only: [{ _id: encode(readId(id)) }] } : undefined;
  const { data, error } = useCall('Forms/ListFormRows', request, { staleMs: STALE_MS });
  const target = data?.rows[0];
  if (target) return { label: labelOfTarget(target), exists: true };
  if (error?.known?.kind === 'form_targets_dropped') return { label: t('reference.dropped'), exists: false };
  return { label: data ? t('reference.gone') : error ? t('reference.unread') : '…', exists: false };
}

/** Links to the document for an operator who may read it. */
export function ReferenceLabel({ form, field, id, isLink }: { form: Form; field: FormField; id: string; isLink: boolean }) {
  const { label, exists } = useTarget(form, field, id);
  const mayRead = useAccess().can('data.read', form.env);
  if (!isLink || !exists || !mayRead || !field.reference) return <Text>{label}</Text>;
  return (
    <Link env={form.env} to={['data', field.reference.collection, 'documents', id]}>
      <Text>{label}</Text>
    </Link>
  );
}

export interface ReferenceInputProps {
  form: Form;
  field: FormField;
  label: string;
  /** An `_id` as `writeId` writes it; empty for none. */
  value: string;
  mayBeEmpty: boolean;
  onChange: (id: string) => void;
}

/** Offers the documents by their labels, with a search if there are many. */
export function ReferenceInput({ form, field, label, value, mayBeEmpty, onChange }: ReferenceInputProps) {
  const { t } = useTranslation('forms');
  const [typed, setTyped] = useState('');
  const search = useSearchText(typed);
  const request = { env: form.env, collection: form.collection, targetsOf: field.name, search, limit: OFFERED_MAX };
  const { data, error, refetch, isPlaceholderData } = useCall('Forms/ListFormRows', request, { keepLast: true });
  const labelOfTarget = useTargetLabel(field);
  const current = useTarget(form, field, value);
  const options = (data?.rows ?? []).map((row) => ({ id: keyOf(decode(row)), label: labelOfTarget(row) }));
  if (value && !options.some(({ id }) => id === value)) options.unshift({ id: value, label: current.label });
  if (mayBeEmpty || !value) options.unshift({ id: '', label: '' });
  const isCut = data !== undefined && data.total > data.rows.length;
  return (
    <>
      <Select label={label} value={value} onChange={onChange} options={options} />
      {(isCut || typed || search || isPlaceholderData) && (
        <SearchField label={t('reference.search', { label: labelOf(field) })} value={typed} onChange={setTyped} />
      )}
      {isCut && <p className={styles.hint}>{t('reference.cut', { shown: data.rows.length, total: data.total })}</p>}
      {error && <ErrorNote error={error} onRetry={refetch} />}
    </>
  );
}
