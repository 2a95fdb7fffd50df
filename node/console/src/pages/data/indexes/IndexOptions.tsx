import { useTranslation } from 'react-i18next';
import { JsonEditor } from '@/ui/code/CodeEditor';
import { Checkbox, Select, TextField } from '@/ui/fields';
import { storedFilterFromText } from '@/values/parse';
import { EXPIRY_UNITS, type IndexDraft } from './draft';
import styles from './indexes.module.css';

const FIRST_EXPIRY = { amount: '30', unit: 'days' } as const;

export interface IndexOptionsProps {
  draft: IndexDraft;
  onChange: (draft: IndexDraft) => void;
}

/** What an index may do besides keeping an order. */
export function IndexOptions({ draft, onChange }: IndexOptionsProps) {
  const { t } = useTranslation('dataTools');
  const { expiry, partial } = draft;
  const units = EXPIRY_UNITS.map((id) => ({ id, label: t(`indexes.units.${id}`) }));
  return (
    <div className={styles.options} role="group" aria-label={t('indexes.options')}>
      <Checkbox isSelected={draft.isUnique} onChange={(isUnique) => onChange({ ...draft, isUnique })}>
        {t('indexes.uniqueText')}
      </Checkbox>
      <Checkbox isSelected={draft.isSparse} onChange={(isSparse) => onChange({ ...draft, isSparse })}>
        {t('indexes.sparseText')}
      </Checkbox>
      <Checkbox
        isSelected={partial !== undefined}
        onChange={(isPartial) => onChange({ ...draft, partial: isPartial ? '{ "done": false }' : undefined })}
      >
        {t('indexes.partialText')}
      </Checkbox>
      {partial !== undefined && (
        <JsonEditor
          label={t('indexes.partialFilter')}
          lines={3}
          parse={storedFilterFromText}
          value={partial}
          onChange={(text) => onChange({ ...draft, partial: text })}
        />
      )}
      <Checkbox
        isSelected={expiry !== undefined}
        onChange={(expires) => onChange({ ...draft, expiry: expires ? FIRST_EXPIRY : undefined })}
      >
        {t('indexes.expiryText')}
      </Checkbox>
      {expiry && (
        <div className={styles.expiry}>
          <TextField
            label={t('indexes.expiryAmount')}
            hideLabel
            type="number"
            value={expiry.amount}
            onChange={(amount) => onChange({ ...draft, expiry: { ...expiry, amount } })}
          />
          <Select
            label={t('indexes.expiryUnit')}
            hideLabel
            value={expiry.unit}
            options={units}
            onChange={(unit) => onChange({ ...draft, expiry: { ...expiry, unit } })}
          />
        </div>
      )}
    </div>
  );
}
