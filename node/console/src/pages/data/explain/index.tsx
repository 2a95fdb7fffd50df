import { RotateCw } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { OperationInput } from '@/api/database';
import { isError } from '@/api/error';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { decode } from '@/values/value';
import styles from './explain.module.css';
import { IndexBuilds, NeededIndex } from './NeededIndex';
import { OtherPlans, PlanTree } from './PlanTree';
import { judge, nearPath } from './plan';
import { type Explained, useExplain } from './useExplain';

export interface ExplainPanelProps {
  collection: string;
  /** The query as it is sent; what it says of the collection does not count. */
  find: OperationInput<'find'>;
}

/** How the database finds what a query asks for, what that costs, and which index would help. */
export function ExplainPanel({ collection, find }: ExplainPanelProps) {
  const { t } = useTranslation('dataTools');
  const { env } = usePlace();
  const operation = { find: { ...find, collection } };
  const { data, error, refetch, isFetching } = useExplain(operation);
  // A query by distance has no plan without its index.
  const geoPath = isError(error, 'DATABASE_REQUEST_FAILED') && find.filter && nearPath(decode(find.filter));
  return (
    <div className={styles.panel}>
      <div className={styles.tools}>
        <Button small icon={RotateCw} isPending={isFetching} onPress={() => void refetch()}>
          {t('explain.again')}
        </Button>
        <CopyAs of={{ method: 'Data/Execute', request: { env, explain: operation } }} />
      </div>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {geoPath && <NeededIndex collection={collection} fields={[{ path: geoPath, geo: true }]} />}
      <IndexBuilds collection={collection} />
      {!data && !error && <Skeleton lines={4} />}
      {data && <ExplainedPlan explained={data} />}
    </div>
  );
}

/** A plan with what to think of it. */
export function ExplainedPlan({ explained: { plan, ms } }: { explained: Explained }) {
  const { t } = useTranslation('dataTools');
  const { number, duration, bytes } = useFormat();
  const verdict = judge(plan);
  const counts = { count: plan.examined, examined: number(plan.examined), returned: number(plan.returned) };
  return (
    <>
      <div>
        <p className={styles.summary}>{t('explain.summary', { ...counts, time: duration(ms) })}</p>
        {(verdict !== 'good' || !plan.suggested.length) && <p className={styles.verdict}>{t(`explain.verdicts.${verdict}`)}</p>}
      </div>
      {plan.suggested.map((index) => (
        <NeededIndex key={JSON.stringify(index)} {...index} />
      ))}
      <PlanTree plan={plan} />
      {plan.spilledBytes > 0 && <p>{t('explain.spilled', { size: bytes(plan.spilledBytes) })}</p>}
      <OtherPlans others={plan.others} />
    </>
  );
}
