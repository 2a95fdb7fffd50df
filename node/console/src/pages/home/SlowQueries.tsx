import { useQuery } from '@tanstack/react-query';
import { Gauge } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import type { SlowQueriesRequest } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { usePlace } from '@/app/place';
import { Duration, RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table, type TableColumn } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './home.module.css';
import { type AdvisedRow, IndexFor } from './IndexFor';
import { Quiet } from './Quiet';

const SHOWN_MAX = 6;
const EVERY_MS = 30_000;

async function slowQueries(request: SlowQueriesRequest, signal: AbortSignal): Promise<AdvisedRow[]> {
  const { queries } = await call('QueryAdvice/ListAdvisedQueries', request, { signal });
  return queries.flatMap(({ query, suggestedIndexes }) => (query ? { ...query, suggestedIndexes } : []));
}

/** The forms of queries that have cost the most time, and the indexes that they lack. */
export function SlowQueries() {
  const { t } = useTranslation('home');
  const { env } = usePlace();
  const { whyNot } = useAccess();
  const closed = whyNot('data.read');
  const { data, error, refetch } = useQuery({
    queryKey: ['QueryAdvice/ListAdvisedQueries', env],
    queryFn: ({ signal }) => slowQueries({ env, limit: SHOWN_MAX }, signal),
    enabled: !closed,
    refetchInterval: EVERY_MS,
  });
  const format = useFormat();

  if (closed) return <Quiet>{closed}</Quiet>;
  if (!data) return error ? <ErrorNote error={error} onRetry={refetch} /> : <Skeleton />;
  const columns: TableColumn<AdvisedRow>[] = [
    { id: 'query', title: t('query'), render: (query) => <Form query={query} /> },
    // Stands below the query where there is no room for it.
    { id: 'index', title: t('index'), isExtra: true, render: (query) => <IndexFor query={query} /> },
    { id: 'total', title: t('total'), isNumber: true, render: ({ totalUs }) => <Duration ms={totalUs / 1000} /> },
    { id: 'count', title: t('count'), isNumber: true, isExtra: true, render: ({ count }) => format.number(count) },
    { id: 'max', title: t('max'), isNumber: true, isExtra: true, render: ({ maxUs }) => <Duration ms={maxUs / 1000} /> },
    {
      id: 'examined',
      title: t('examined'),
      isNumber: true,
      isExtra: true,
      render: ({ examined, returned }) =>
        t('examinedFor', { examined: format.number(examined), returned: format.number(returned) }),
    },
    { id: 'last', title: t('last'), isExtra: true, render: ({ lastAtMs }) => <RelativeTime ms={lastAtMs} /> },
  ];
  return (
    <Table
      label={t('slowQueries')}
      columns={columns}
      rows={data}
      rowKey={({ collection, operation, form, sort }) => `${collection} ${operation} ${form} ${sort}`}
      empty={<Quiet icon={Gauge}>{t('noSlowQueries')}</Quiet>}
    />
  );
}

function Form({ query }: { query: AdvisedRow }) {
  const { collection, operation, form, sort } = query;
  return (
    <div className={styles.query}>
      <span>
        <Link to={['data', collection]}>
          <Text>{collection}</Text>
        </Link>{' '}
        {operation}
      </span>
      <Text code>{sort ? `${form} sort ${sort}` : form}</Text>
      <span className={styles.indexBelow}>
        <IndexFor query={query} />
      </span>
    </div>
  );
}
