import { useTranslation } from 'react-i18next';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { conflictCount, type Tally } from './tally';
import styles from './undo.module.css';

/** The documents of a preview or a result, by what happens to them. */
export function Counts({ tally, of }: { tally: Tally; of: 'preview' | 'result' }) {
  const { t } = useTranslation('history');
  const format = useFormat();
  const counts = [
    [t(`${of}.reverted`), tally.reverted],
    [t(`${of}.restored`), tally.restored],
    [t(`${of}.removed`), tally.removed],
    [t('tally.conflicts'), conflictCount(tally)],
    [t('tally.kept'), tally.kept],
    [t('tally.unchanged'), tally.unchanged],
  ] as const;
  return (
    <dl className={styles.counts}>
      {counts
        .filter(([, count]) => count > 0)
        .map(([label, count]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{format.number(count)}</dd>
          </div>
        ))}
    </dl>
  );
}

/** An undo covers one collection. */
export function OtherCollections({ tally: { otherCollections } }: { tally: Tally }) {
  const { t } = useTranslation('history');
  if (!otherCollections.length) return null;
  return (
    <Note tone="warn">
      {t('tally.otherCollections')}
      <span className={styles.names}>
        {otherCollections.map((name) => (
          <Text key={name} code>
            {name}
          </Text>
        ))}
      </span>
    </Note>
  );
}

export function HeldNotices({ tally: { heldNotices } }: { tally: Tally }) {
  const { t } = useTranslation('history');
  const format = useFormat();
  if (!heldNotices.length) return null;
  return <Note tone="warn">{t('tally.heldNotices', { number: format.number(heldNotices.length) })}</Note>;
}
