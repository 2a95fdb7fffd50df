import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { Balance } from '@/api/types';
import { useAccess } from '@/app/access';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from '../cluster.module.css';

const STEPS_SHOWN = 10;

/** Automatic balancing and its next steps. */
export function Plan({ balance: { automatic, steps, waitingFor } }: { balance: Balance }) {
  const { t } = useTranslation('balance');
  const format = useFormat();
  const refusal = useAccess().whyNot('cluster.change');
  const change = useChange((isOn: boolean) => call('Placement/SetBalancing', { automatic: isOn }, { repeatable: true }), {
    refreshes: ['Placement/GetBalance', 'Audit/ReadAudit'],
  });
  const mode = automatic ? 'on' : 'off';
  const shown = steps
    .slice(0, STEPS_SHOWN)
    .map((step) => t(`plan.step.${step.kind as 'replica'}`, { ...step, defaultValue: step.kind }));
  return (
    <>
      <Section
        title={t('automatic.title')}
        actions={
          <Button small whyNot={refusal} isPending={change.isPending} onPress={() => change.mutate(!automatic)}>
            {t(`automatic.${mode}.action`)}
          </Button>
        }
      >
        <p>
          <Badge tone={automatic ? 'ok' : 'plain'}>{t(`automatic.${mode}.state`)}</Badge> {t(`automatic.${mode}.text`)}
        </p>
      </Section>
      <Section title={t('plan.title')}>
        {waitingFor && <Note tone="warn">{t(`plan.waiting.${waitingFor as 'leaving_node'}`, { defaultValue: waitingFor })}</Note>}
        {!steps.length && !waitingFor && <p>{t('plan.balanced')}</p>}
        {steps.length > 0 && (
          <ol className={styles.steps} aria-label={t('plan.title')}>
            {shown.map((text, at) => (
              // biome-ignore lint/suspicious/noArrayIndexKey: a step is identified by its position.
              <li key={at}>
                <Text>{text}</Text>
              </li>
            ))}
          </ol>
        )}
        {steps.length > STEPS_SHOWN && (
          <p className={styles.hint}>{t('plan.first', { shown: STEPS_SHOWN, total: format.number(steps.length) })}</p>
        )}
      </Section>
    </>
  );
}
