import { useEffect } from 'react';
import { useTranslation } from 'react-i18next';
import { queryClient, useCall } from '@/api/hooks';
import type { RestoreJob, StartRestoreRequestInput } from '@/api/types';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { Progress } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import styles from './backups.module.css';

const EVERY_MS = 2_000;
const TONES = { running: 'accent', done: 'ok', failed: 'danger', interrupted: 'warn' } as const;

const isKnown = (state: string): state is keyof typeof TONES => Object.hasOwn(TONES, state);

/** A restore may have been started from far down the page. */
const reveal = (element: HTMLElement | null): void => void element?.scrollIntoView({ block: 'nearest' });

export interface RestoresProps {
  /** A restore reads from the repository of the schedule, so there must be one. */
  canResume: boolean;
  onResume: (request: StartRestoreRequestInput) => void;
}

/** The latest restore of each environment, newest first. */
export function Restores({ canResume, onResume }: RestoresProps) {
  const { t } = useTranslation('backups');
  const { data, error, refetch } = useCall('Backups/ListRestores', {}, { everyMs: EVERY_MS });
  const existing = useCall('Cluster/ListEnvironments', {}).data?.environments;
  const exists = ({ request }: RestoreJob) => existing?.some(({ name }) => name === request?.target) ?? false;
  const jobs = data?.restores ?? [];

  // A completed restore may have created an environment.
  const lastDoneMs = Math.max(0, ...jobs.filter(({ state }) => state === 'done').map(({ updatedAtMs }) => updatedAtMs));
  useEffect(() => {
    if (lastDoneMs) void queryClient.invalidateQueries({ queryKey: ['Cluster/ListEnvironments'] });
  }, [lastDoneMs]);

  if (!jobs.length && !error) return null;
  // Running restores report every few seconds, which must not reorder them.
  const order = ({ state, updatedAtMs }: RestoreJob) => (state === 'running' ? Number.MAX_SAFE_INTEGER : updatedAtMs);
  return (
    <Section title={t('jobs.title')}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {jobs.length > 0 && (
        <ul className={styles.jobs} aria-label={t('jobs.title')}>
          {[...jobs]
            .sort((a, b) => order(b) - order(a))
            .map((job) => (
              <Job key={job.request?.target} job={job} exists={exists(job)} canResume={canResume} onResume={onResume} />
            ))}
        </ul>
      )}
    </Section>
  );
}

function Job({ job, exists, canResume, onResume }: RestoresProps & { job: RestoreJob; exists: boolean }) {
  const { t } = useTranslation('backups');
  const format = useFormat();
  const request: StartRestoreRequestInput = job.request ?? {};
  const { state, stepsDone, steps, problems, updatedAtMs } = job;
  const { env = '', target = '', atMs = 0, collection } = request;
  const source = { env, collection, moment: format.dateTime(atMs) };
  const isLoaded = steps > 0 && stepsDone >= steps;
  return (
    <li>
      <div className={styles.jobHead}>
        <strong>
          {exists ? (
            <Link to={['home']} env={target}>
              <Text>{target}</Text>
            </Link>
          ) : (
            <Text>{target}</Text>
          )}
        </strong>
        <span role="status">
          <Badge hasDot tone={isKnown(state) ? TONES[state] : 'plain'}>
            {isKnown(state) ? t(`jobs.${state}`) : state}
          </Badge>
        </span>
        <Text className={styles.source}>{t(collection ? 'jobs.sourceCollection' : 'jobs.source', source)}</Text>
        {state !== 'running' && (
          <span className={styles.hint}>
            <RelativeTime ms={updatedAtMs} />
          </span>
        )}
        {(state === 'failed' || state === 'interrupted') && (
          <Button small whyNot={canResume ? undefined : t('jobs.noSchedule')} onPress={() => onResume(request)}>
            {t('jobs.resume')}
            <span className="visually-hidden"> {target}</span>
          </Button>
        )}
      </div>
      {state === 'running' && (
        <div ref={reveal}>
          <Progress
            label={t(isLoaded ? 'jobs.finishing' : 'jobs.loading')}
            value={steps && !isLoaded ? stepsDone / steps : undefined}
          />
        </div>
      )}
      {state === 'interrupted' && <p className={styles.hint}>{t('jobs.interruptedText')}</p>}
      {state === 'done' && problems.length > 0 && <p>{t('jobs.problems')}</p>}
      {[...new Set(problems)].map((problem) => (
        <Text key={problem} className={styles.problem}>
          {problem}
        </Text>
      ))}
    </li>
  );
}
