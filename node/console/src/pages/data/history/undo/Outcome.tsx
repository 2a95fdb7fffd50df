import { useTranslation } from 'react-i18next';
import { ErrorNote, Note } from '@/ui/notes';
import { Progress } from '@/ui/Progress';
import { Conflicts } from './Conflicts';
import { Counts, HeldNotices, OtherCollections } from './Summary';
import { conflictCount, examined } from './tally';
import styles from './undo.module.css';
import type { Pass } from './usePass';

/** An undo that runs, was interrupted or has ended. `expected` is the number of documents that its preview examined. */
export function Outcome({ pass: { tally, state, error }, expected }: { pass: Pass; expected: number }) {
  const { t } = useTranslation('history');
  const [count, conflicts] = [examined(tally), conflictCount(tally)];
  return (
    <div className={styles.report}>
      {state !== 'done' && (
        <Progress label={t('result.progress')} value={count / expected} detail={t('tally.examined', { count })} />
      )}
      {state === 'failed' && <ErrorNote error={error} />}
      <div role="status">
        {(state === 'failed' || state === 'stopped') && <Note tone="warn">{t('result.unfinished')}</Note>}
        {state === 'done' && (
          <Note tone={conflicts ? 'warn' : 'info'}>
            {conflicts ? t('result.doneWithConflicts', { count: conflicts }) : t('result.done')}
          </Note>
        )}
      </div>
      {count > 0 && <Counts tally={tally} of="result" />}
      {state === 'done' && (
        <>
          <OtherCollections tally={tally} />
          <HeldNotices tally={tally} />
          <Conflicts tally={tally} />
        </>
      )}
    </div>
  );
}
