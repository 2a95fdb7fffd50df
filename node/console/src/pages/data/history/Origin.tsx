import { useTranslation } from 'react-i18next';
import { ComboBox } from '@/ui/ComboBox';
import { Select } from '@/ui/fields';
import { Text } from '@/ui/Text';
import styles from './history.module.css';
import { hasNames, joinOrigin, KINDS, splitOrigin } from './origins';

/** Who wrote, and for whom. */
export function Origin({ origin, onBehalf }: { origin: string; onBehalf: string }) {
  const { t } = useTranslation('history');
  return (
    <span className={styles.origin}>
      <Writer origin={origin} />
      {onBehalf && (
        <span className={styles.aside}>
          {t(origin === 'undo' ? 'origin.askedBy' : 'origin.calledBy')} <Writer origin={onBehalf} />
        </span>
      )}
    </span>
  );
}

function Writer({ origin }: { origin: string }) {
  const { t } = useTranslation('history');
  const { kind, name } = splitOrigin(origin);
  const known = KINDS.find((one) => one === kind);
  if (!known) return <Text code>{origin}</Text>;
  return (
    <span>
      {t(`origin.kinds.${known}`)}{' '}
      {name && (
        <Text code className={styles.name}>
          {name}
        </Text>
      )}
    </span>
  );
}

export interface OriginFieldsProps {
  value: string;
  onChange: (origin: string) => void;
  /** Origins whose names are suggested. */
  known: readonly string[];
  /** The label of the empty value. */
  none: string;
  hideLabels?: boolean;
}

/** A kind of origin and, if it has names, one of them or all. */
export function OriginFields({ value, onChange, known, none, hideLabels = false }: OriginFieldsProps) {
  const { t } = useTranslation('history');
  const { kind, name } = splitOrigin(value);
  const names = [...new Set(known)].map(splitOrigin).filter((one) => one.kind === kind && one.name);
  return (
    <>
      <Select
        hideLabel={hideLabels}
        label={t('origin.label')}
        value={kind}
        onChange={onChange}
        options={[{ id: '', label: none }, ...KINDS.map((id) => ({ id, label: t(`origin.kinds.${id}`) }))]}
      />
      {hasNames(kind) && (
        <ComboBox
          code
          hideLabel={hideLabels}
          label={t('origin.name')}
          placeholder={t('origin.anyName')}
          value={name}
          onChange={(typed) => onChange(joinOrigin(kind, typed))}
          suggestions={names.map((one) => ({ id: one.name }))}
        />
      )}
    </>
  );
}
