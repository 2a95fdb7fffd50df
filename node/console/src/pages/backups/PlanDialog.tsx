import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { CollectionPlan, RestorePlan, RunRestoreRequest, RunRestoreResponse } from '@/api/types';
import { notify } from '@/app/notify';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Dialog } from '@/ui/Dialog';
import { Facts } from '@/ui/Facts';
import { Select } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import { isSystem } from '../data/collections/collection';
import styles from './backups.module.css';
import { PlanNote } from './PlanNote';
import { RestoreError } from './RestoreError';
import { useClusterName } from './useClusterName';
import { useZone } from './useZone';

/** Before it responds, a node reads all changes between the full backup and the moment. */
export const RESTORE_TIMEOUT_MS = 600_000;
const ROWS_STEP = 100;
const TONES = { create: 'ok', replace: 'warn', drop: 'danger' } as const;

const isKnown = (action: string): action is keyof typeof TONES => Object.hasOwn(TONES, action);

/** A request, and the result of its dry run. */
export interface PlanDialogProps extends RunRestoreResponse {
  request: RunRestoreRequest;
  plan: RestorePlan;
  onBack: () => void;
  onClose: () => void;
}

/** Shows what a restore will change and starts it, after a confirmation by name if it replaces anything. */
export function PlanDialog({ request, plan, source, notes, onBack, onClose }: PlanDialogProps) {
  const { t } = useTranslation(['backups', 'common']);
  const format = useFormat();
  const clusterName = useClusterName();
  const { zone } = useZone();
  const [isConfirming, setConfirming] = useState(false);
  const [access, setAccess] = useState('');
  const needsChoice = notes.some(({ kind }) => kind === 'access');
  const { env = '', collection = '' } = request.restore ?? {};
  const { target, createsEnvironment, atMs } = plan;
  const collections = plan.collections.filter(({ name }) => !isSystem(name));
  const replaced = collections.filter(({ action }) => action !== 'create');
  const replacesEnvironment = !collection && !createsEnvironment;
  const needsConfirmation = replacesEnvironment || replaced.length > 0;

  // With the moment and the timeline of the plan, because the repository may have changed since the dry run.
  const planned = {
    ...request,
    restore: { env, target, atMs, collection },
    timeline: source?.timeline,
    ...(access && { access }),
  };
  const start = useChange(() => call('Restores/RunRestore', planned, { timeoutMs: RESTORE_TIMEOUT_MS }), {
    refreshes: ['Backups/ListRestores', 'Audit/ReadAudit'],
    quiet: true,
    onDone: () => {
      notify(t('plan.started', { target }));
      onClose();
    },
  });

  if (isConfirming) {
    const documents = format.number(replaced.reduce((sum, { documentsNow }) => sum + documentsNow, 0));
    return (
      <ConfirmByName
        isOpen
        title={<Text>{t(collection ? 'confirm.collection' : 'confirm.environment', { target, collection })}</Text>}
        name={collection || target}
        losses={[
          ...(replaced.length ? [t('confirm.collections', { count: replaced.length, documents })] : []),
          ...(replacesEnvironment ? [t('confirm.rest')] : []),
        ]}
        remedy={replaced.length > 0 && t('confirm.remedy')}
        action={t('restore.action')}
        onConfirm={() => start.mutateAsync()}
        onClose={() => setConfirming(false)}
      />
    );
  }
  const effect = collection ? 'collection' : createsEnvironment ? 'creates' : 'replaces';
  return (
    <Dialog
      isOpen
      width="medium"
      title={t('plan.title')}
      onClose={onClose}
      actions={
        <>
          <Button
            kind="primary"
            isPending={start.isPending}
            whyNot={needsChoice && !access ? t('plan.access.choose') : undefined}
            onPress={() => (needsConfirmation ? setConfirming(true) : start.mutate())}
          >
            {t(needsConfirmation ? 'plan.continue' : 'plan.start')}
          </Button>
          <Button onPress={onBack}>{t('common:back')}</Button>
        </>
      }
    >
      <div className={styles.form}>
        <Facts
          facts={[
            { label: t('plan.source'), value: <Text>{env}</Text> },
            { label: t('list.id'), value: source?.info && <Text code>{source.info.id}</Text> },
            { label: t('list.timeline'), value: source && <Text code>{source.timeline}</Text> },
            { label: t('list.cluster'), value: source && <Text>{clusterName(source.cluster)}</Text> },
            { label: t('restore.when'), value: `${format.dateTime(atMs)} (${zone})` },
            { label: t('restore.where'), value: <Text>{target}</Text> },
          ]}
        />
        <p>{t(`plan.effects.${effect}`)}</p>
        {replacesEnvironment && !notes.some(({ kind }) => kind === 'old_credentials') && <p>{t('plan.keeps')}</p>}
        {notes.map((note) => (
          <PlanNote key={note.text} note={note} />
        ))}
        {needsChoice && (
          <Select<string>
            label={t('plan.access.label')}
            hint={t('plan.access.hint')}
            value={access}
            onChange={setAccess}
            options={[
              { id: '', label: t('plan.access.choose') },
              { id: 'present', label: t('plan.access.present') },
              { id: 'backup', label: t('plan.access.backup') },
            ]}
          />
        )}
        {request.skipsDamaged && <Note tone="warn">{t('plan.skipsDamaged')}</Note>}
        <Collections collections={collections} />
        {!collection && (createsEnvironment || target !== env) && <Note>{t('plan.paused')}</Note>}
        {start.error && <RestoreError error={start.error} />}
      </div>
    </Dialog>
  );
}

function Collections({ collections }: { collections: readonly CollectionPlan[] }) {
  const { t } = useTranslation(['backups', 'ui']);
  const format = useFormat();
  const [limit, setLimit] = useState(ROWS_STEP);
  return (
    <>
      <Table
        label={t('plan.collections')}
        rows={collections.slice(0, limit)}
        rowKey={({ name }) => name}
        empty={<p className={styles.hint}>{t('plan.noCollections')}</p>}
        columns={[
          { id: 'name', title: t('restore.collection'), render: ({ name }) => <Text>{name}</Text> },
          {
            id: 'action',
            title: t('plan.action'),
            render: ({ action }) =>
              isKnown(action) ? <Badge tone={TONES[action]}>{t(`plan.actions.${action}`)}</Badge> : action,
          },
          {
            id: 'now',
            title: t('plan.now'),
            isNumber: true,
            render: ({ action, documentsNow }) => (action === 'create' ? '–' : format.number(documentsNow)),
          },
          {
            id: 'backup',
            title: t('plan.inBackup'),
            isNumber: true,
            isExtra: true,
            render: ({ action, documentsInBackup }) => (action === 'drop' ? '–' : format.number(documentsInBackup)),
          },
          {
            id: 'changes',
            title: t('plan.changes'),
            isNumber: true,
            isExtra: true,
            render: ({ action, changes }) => (action === 'drop' ? '–' : format.number(changes)),
          },
        ]}
      />
      {collections.length > limit && (
        <div>
          <Button small onPress={() => setLimit(limit + ROWS_STEP)}>
            {t('ui:showMore', { count: collections.length - limit })}
          </Button>
        </div>
      )}
    </>
  );
}
