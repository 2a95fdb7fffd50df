import { useTranslation } from 'react-i18next';
import type { RestoreNote } from '@/api/types';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from './backups.module.css';

/** A warning of a restore plan. A kind that only a newer node knows keeps the server's text. */
export function PlanNote({ note: { kind, text, subjects, count } }: { note: RestoreNote }) {
  const { t, i18n } = useTranslation('backups');
  const format = useFormat();
  const more = count - subjects.length;
  const list = format.list(more > 0 ? [...subjects, t('plan.more', { number: format.number(more) })] : subjects);
  const number = format.number(count);
  const [, sort, change] = /^(.+)_(added|removed|changed)$/.exec(kind) ?? [];
  let shown = text;
  if (i18n.exists(`backups:notes.${kind}`)) shown = t(`notes.${kind as 'payments'}`, { list, number });
  else if (sort && i18n.exists(`backups:differences.sorts.${sort}`)) {
    shown = t(`differences.${change as 'added'}`, { sort: t(`differences.sorts.${sort as 'indexes'}`), list });
  }
  return (
    <Note tone="warn">
      <Text>{shown}</Text>
      {kind === 'damaged_backup' && (
        <span lang="en" className={styles.detail}>
          <Text>{text}</Text>
        </span>
      )}
    </Note>
  );
}
