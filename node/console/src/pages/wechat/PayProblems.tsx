import { useTranslation } from 'react-i18next';
import type { PayStatus } from '@/api/types';
import { Link } from '@/app/Link';
import { Note } from '@/ui/notes';
import styles from './wechat.module.css';

/** The counts that need attention, each with the tab that lists them. */
const COUNTS = [
  ['undoneNotices', 'notices'],
  ['abandonedNotices', 'notices'],
  ['lateNotices', 'notices'],
  ['refusedNotices', 'refused'],
  ['failingLookups', 'orders'],
  ['overdueLookups', 'orders'],
] as const;

/** Why payments may not reach their functions. Shows nothing if no reason is known. */
export function PayProblems({ status }: { status: PayStatus }) {
  const { t } = useTranslation('wechat');
  const shown = { ...status, abandonedNotices: status.abandonedNotices - (status.undoneNotices ?? 0) };
  const counts = COUNTS.filter(([name]) => shown[name] > 0);
  if (!status.paused && !counts.length) return null;
  return (
    <Note tone="warn">
      <ul className={styles.problems}>
        {status.paused && (
          <li>
            <Link to={['policy']}>{t('status.paused')}</Link>
          </li>
        )}
        {counts.map(([name, tab]) => (
          <li key={name}>
            <Link to={['wechat', tab]}>{t(`status.${name}`, { count: shown[name] })}</Link>
          </li>
        ))}
      </ul>
    </Note>
  );
}
