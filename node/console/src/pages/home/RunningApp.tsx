// What a development cluster has noted of the app: the effect of each collection's rules, and what has not been tried.
import { useTranslation } from 'react-i18next';
import type { NotedCollection, NotedRequest, ProjectEdit, RulesOutcome, RunningApp } from '@/api/types';
import { FixLink } from '@/pages/logs/traces/parts';
import { Badge, type Tone } from '@/ui/Badge';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { COVERAGE } from './noted';
import styles from './Refusals.module.css';

const FILES = '_sys.files';
const TONES: Record<string, Tone> = { served: 'ok', filtered: 'warn', missed: 'danger', refused: 'danger' };

const isPreset = ({ mode }: RulesOutcome) => mode !== 'CUSTOM';
const isReadByAll = ({ mode, opened }: RulesOutcome) => ['READONLY', 'ADMINWRITE'].includes(mode) || opened.includes('read');

/** One member of `yunbase.json`. The console cannot write that file. */
export function Edit({ edit: { path, json } }: { edit: ProjectEdit }) {
  const { t } = useTranslation('fixes');
  return (
    <p>
      {t('app.edit')}
      <Text code>{`${path.join('.')} = ${json}`}</Text>
    </p>
  );
}

export function Collection({ collection }: { collection: NotedCollection }) {
  const { t } = useTranslation('fixes');
  const { name, isFinding, requests, current, alternatives } = collection;
  const presets = alternatives.filter(isPreset);
  const title = name === FILES ? t('app.files') : name;
  const column = (id: string, title: string, outcomes: readonly string[]) => ({
    id,
    title,
    render: (row: number) => {
      const outcome = outcomes[row] ?? 'untried';
      return <Badge tone={TONES[outcome] ?? 'plain'}>{t(`app.short.${outcome as 'served'}`)}</Badge>;
    },
  });
  // The last preset is the most open one.
  const unserved = (presets.at(-1)?.outcomes ?? []).flatMap((outcome, row) =>
    outcome === 'served' || (isFinding && outcome === 'filtered') ? [] : [row + 1],
  );
  const fix = name === FILES ? 'change_file_rules' : 'change_rules';
  return (
    <details open={isFinding}>
      <summary>
        <Text code={name !== FILES}>{title}</Text> <Badge tone={isFinding ? 'danger' : 'warn'}>{current?.mode}</Badge>{' '}
        {t(isFinding ? 'app.finding' : 'app.question')}
      </summary>
      <div className={styles.noted}>
        <Table
          label={title}
          rows={requests.map((_, row) => row)}
          rowKey={String}
          columns={[
            { id: 'request', title: t('app.request'), render: (row) => <Request number={row + 1} request={requests[row]} /> },
            column('now', t('app.now'), current?.outcomes ?? []),
            ...presets.map(({ mode, outcomes }) => column(mode, mode, outcomes)),
          ]}
        />
        {requests.some(({ reason }) => reason) && <p>{t('app.addCondition')}</p>}
        {presets.every(({ edit }) => !edit) && unserved.length > 0 && <p>{t('app.noPreset', { list: unserved.join(', ') })}</p>}
        {alternatives.map((rules) => (
          <Alternative key={rules.mode} rules={rules} />
        ))}
        {current?.mode === 'ADMINONLY' && <p className={styles.caution}>{t('caution.closed_collection')}</p>}
        {requests.some(({ isVisitor }) => isVisitor) && <p className={styles.caution}>{t('caution.anonymous')}</p>}
        {current && !isReadByAll(current) && alternatives.some((rules) => rules.edit && isReadByAll(rules)) && (
          <p className={styles.caution}>{t('caution.read')}</p>
        )}
        {alternatives.some(({ opened }) => opened.some((action) => action !== 'read')) && (
          <p className={styles.caution}>{t('caution.write')}</p>
        )}
        <p>
          <FixLink span={{ fix, subject: name }} />
        </p>
      </div>
    </details>
  );
}

function Request({ number, request }: { number: number; request: NotedRequest | undefined }) {
  const { t } = useTranslation('fixes');
  if (!request) return null;
  const { operation, form, isVisitor, matchesOthers, matchesUnowned, count, reason } = request;
  const facts = [isVisitor && t('app.visitor'), matchesOthers && t('app.others'), matchesUnowned && t('app.unowned')];
  return (
    <>
      {number}. <Text code>{`${operation} ${form}`}</Text>
      <p className={styles.facts}>{[t('times', { shown: count }), ...facts].filter(Boolean).join(' · ')}</p>
      {reason && (
        <p lang="en">
          <Text code>{reason}</Text>
        </p>
      )}
    </>
  );
}

/** Who could read and write what under other rules. */
function Alternative({ rules }: { rules: RulesOutcome }) {
  const { t } = useTranslation('fixes');
  const opened = rules.opened.map((action) => t(`app.opens.${action as 'read'}`));
  const sentences = isPreset(rules)
    ? [t(`app.who.${rules.mode as 'PRIVATE'}`)]
    : [...(opened.length > 0 ? opened : [t('app.named')]), t('app.confined')];
  return (
    <div className={rules.edit ? undefined : styles.facts}>
      <p>
        <strong>{rules.mode}</strong> {sentences.join(' ')}
      </p>
      {rules.edit && <Edit edit={rules.edit} />}
    </div>
  );
}

export function Coverage({ app }: { app: RunningApp }) {
  const { t } = useTranslation('fixes');
  const listed = COVERAGE.filter((key) => app[key].length > 0);
  if (!listed.length && !app.isIncomplete) return null;
  return (
    <div className={styles.coverage}>
      {listed.map((key) => (
        <p key={key}>
          {t(`app.${key}`)}
          <Text code>{app[key].join(', ')}</Text>
        </p>
      ))}
      {app.isIncomplete && <p>{t('app.incomplete')}</p>}
    </div>
  );
}
