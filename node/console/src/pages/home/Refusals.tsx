import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { ListRefusalsResponse, Refusal } from '@/api/types';
import { Section } from '@/app/Page';
import { FixLink, FixText, SilentNodes, TraceLink } from '@/pages/logs/traces/parts';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { Text } from '@/ui/Text';
import styles from './Refusals.module.css';

/** A longer list starts folded, so that the rest of the page stays in view. */
const UNFOLDED_MAX = 4;

interface RefusalsProps extends ListRefusalsResponse {
  onHide: () => void;
}

/** What the cluster has refused, grouped by fix. It only links to the pages where the owner decides. */
export default function Refusals({ refusals, omitted, silentNodes, onHide }: RefusalsProps): ReactNode {
  const { t, i18n } = useTranslation('fixes');
  const fixes = [...new Set(refusals.map(({ fix }) => fix))];
  return (
    <Section
      title={t('title')}
      actions={
        <Button small onPress={onHide}>
          {t('hide')}
        </Button>
      }
    >
      <SilentNodes nodes={silentNodes} />
      <div className={styles.refusals}>
        <p>
          {t('intro')} {omitted > 0 && t('more')}
        </p>
        {fixes.map((fix) => {
          const group = refusals.filter((one) => one.fix === fix);
          return (
            <details key={fix} open={refusals.length <= UNFOLDED_MAX}>
              <summary>
                {i18n.exists(`fixes:group.${fix}`) ? t(`group.${fix as 'allow_host'}`) : fix} <Badge>{group.length}</Badge>
              </summary>
              <ul>
                {group.map((refusal) => (
                  <Item key={`${refusal.subject} ${refusal.reason}`} refusal={refusal} />
                ))}
              </ul>
            </details>
          );
        })}
      </div>
    </Section>
  );
}

function Item({ refusal }: { refusal: Refusal }) {
  const { t, i18n } = useTranslation('fixes');
  const format = useFormat();
  const { subject, reason, caution, count, lastAtMs, requestId } = refusal;
  return (
    <li>
      <div>
        <strong>{subject ? <Text code>{subject}</Text> : t('unusual')}</strong>
        <span>{t('times', { shown: format.number(count) })}</span>
        <RelativeTime ms={lastAtMs} />
        {subject && <FixLink span={refusal} />}
        {requestId && <TraceLink requestId={requestId} />}
      </div>
      {reason && (
        <p lang="en">
          <Text code>{reason}</Text>
        </p>
      )}
      {caution && i18n.exists(`fixes:caution.${caution}`) && (
        <p className={styles.caution}>{t(`caution.${caution as 'write'}`)}</p>
      )}
      {subject && <FixText span={refusal} />}
    </li>
  );
}
