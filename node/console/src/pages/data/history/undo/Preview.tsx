import { useId } from 'react';
import { useTranslation } from 'react-i18next';
import { Button } from '@/ui/Button';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import { Reach } from '../Reach';
import { Conflicts } from './Conflicts';
import { Counts, HeldNotices, OtherCollections } from './Summary';
import { examined, runsTriggers, type Tally } from './tally';
import styles from './undo.module.css';

export type TriggerChoice = 'run' | 'skip';

export interface PreviewProps {
  tally: Tally;
  triggers: TriggerChoice | undefined;
  onTriggers: (choice: TriggerChoice) => void;
  onCounter: (field: string) => void;
}

/** What the owner must know before she agrees. */
export function Preview({ tally, triggers, onTriggers, onCounter }: PreviewProps) {
  const { t } = useTranslation('history');
  const group = useId();
  return (
    <>
      {examined(tally) ? <Counts tally={tally} of="preview" /> : <p>{t('preview.nothing')}</p>}
      {tally.triggers.length > 0 && (
        <Note tone={runsTriggers(tally) ? 'warn' : 'info'}>
          <ul className={styles.lines}>
            {tally.triggers.map(({ function: owner, name, runs }) => (
              <li key={`${owner}/${name}`}>
                <Text>{t(runs ? 'triggers.runs' : 'triggers.noRuns', { name, function: owner, count: runs })}</Text>
              </li>
            ))}
          </ul>
          <p>{t('triggers.remains')}</p>
          {runsTriggers(tally) && (
            <>
              <p>{t('triggers.risk')}</p>
              <div role="radiogroup" aria-label={t('triggers.label')} className={styles.radios}>
                {(['skip', 'run'] as const).map((choice) => (
                  <label key={choice}>
                    <input type="radio" name={group} checked={triggers === choice} onChange={() => onTriggers(choice)} />
                    {t(`triggers.${choice}`)}
                  </label>
                ))}
              </div>
            </>
          )}
        </Note>
      )}
      <OtherCollections tally={tally} />
      <HeldNotices tally={tally} />
      <Conflicts tally={tally}>
        {tally.numericFields.length > 0 && (
          <Note>
            {t('conflicts.counterText')}
            <span className={styles.names}>
              {tally.numericFields.map((field) => (
                <Button key={field} small onPress={() => onCounter(field)}>
                  <Text>{t('conflicts.counter', { field })}</Text>
                </Button>
              ))}
            </span>
          </Note>
        )}
      </Conflicts>
      <Reach ms={tally.reachMs} />
    </>
  );
}
