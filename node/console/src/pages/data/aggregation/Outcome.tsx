import { Download, Play } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { queryClient, useDatabase } from '@/api/hooks';
import type { BsonDocument } from '@/api/types';
import { Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { Choice } from '@/ui/Choice';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { saveFile } from '@/ui/saveFile';
import { ValueTree } from '@/ui/ValueTree';
import { stringifyJson } from '@/values/json';
import { toText } from '@/values/text';
import { decode, type Value } from '@/values/value';
import { ExplainedPlan } from '../explain';
import { useExplain } from '../explain/useExplain';
import tab from '../tools.module.css';
import styles from './aggregation.module.css';

/** Documents of the result that are fetched. */
const RESULT_MAX = 200;

type View = 'documents' | 'cost';

export interface OutcomeProps {
  collection: string;
  /** Undefined = one of the stages cannot be read. */
  pipeline: readonly BsonDocument[] | undefined;
}

/** What the pipeline makes of all documents, and what that costs; asked for by a button, because it may cost much. */
export function Outcome({ collection, pipeline }: OutcomeProps) {
  const { t } = useTranslation('dataTools');
  const { env } = usePlace();
  const [view, setView] = useState<View>('documents');
  const [asked, setAsked] = useState<readonly BsonDocument[]>();
  const isOld = asked !== undefined && pipeline !== undefined && stringifyJson(asked) !== stringifyJson(pipeline);
  const run = () => {
    setAsked(pipeline);
    // The documents may be others than the last time.
    for (const kind of ['aggregate', 'explain']) void queryClient.invalidateQueries({ queryKey: ['Data/Execute', env, kind] });
  };
  const views = (['documents', 'cost'] as const).map((id) => ({ id, label: t(`aggregation.views.${id}`) }));
  return (
    <Section
      title={t('aggregation.outcome')}
      actions={
        <span className={styles.tools}>
          <Choice label={t('aggregation.outcome')} options={views} value={view} onChange={setView} />
          <Button small kind="primary" icon={Play} whyNot={pipeline ? undefined : t('aggregation.waits')} onPress={run}>
            {t('aggregation.run')}
          </Button>
        </span>
      }
    >
      {!asked && <p className={tab.lead}>{t('aggregation.outcomeText')}</p>}
      {isOld && <p role="status">{t('aggregation.isOld')}</p>}
      {asked && view === 'documents' && <Documents collection={collection} pipeline={asked} />}
      {asked && view === 'cost' && <Cost collection={collection} pipeline={asked} />}
    </Section>
  );
}

interface AskedProps {
  collection: string;
  pipeline: readonly BsonDocument[];
}

function Documents({ collection, pipeline }: AskedProps) {
  const { t } = useTranslation('dataTools');
  const { env } = usePlace();
  const request = { collection, pipeline: [...pipeline, { $limit: RESULT_MAX }] };
  const { data, error, refetch } = useDatabase(env, 'aggregate', request, { staleMs: Number.POSITIVE_INFINITY });
  if (error) return <ErrorNote error={error} onRetry={refetch} />;
  if (!data) return <Skeleton lines={4} />;
  const value: Value = { type: 'array', items: data.documents.map(decode) };
  return (
    <>
      <div className={styles.resultHead}>
        <span role="status">
          {t(value.items.length < RESULT_MAX ? 'aggregation.found' : 'aggregation.foundMore', { count: value.items.length })}
        </span>
        <Button small icon={Download} onPress={() => saveFile(`${collection}.json`, toText(value), 'application/json')}>
          {t('aggregation.save')}
        </Button>
      </div>
      {value.items.length > 0 && (
        <div className={styles.all}>
          <ValueTree value={value} />
        </div>
      )}
    </>
  );
}

function Cost({ collection, pipeline }: AskedProps) {
  // Counted, because only results of a limited size can be answered.
  const operation = { aggregate: { collection, pipeline: [...pipeline, { $count: 'n' }] } };
  const { data, error, refetch } = useExplain(operation, true);
  if (error) return <ErrorNote error={error} onRetry={refetch} />;
  if (!data) return <Skeleton lines={4} />;
  return <ExplainedPlan explained={data} />;
}
