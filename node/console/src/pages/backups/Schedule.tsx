import { Pencil, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown, useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { BackupSchedule } from '@/api/types';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Button } from '@/ui/Button';
import { Facts } from '@/ui/Facts';
import { FormDialog } from '@/ui/FormDialog';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';
import styles from './backups.module.css';
import { useIntervalText } from './IntervalField';

/** The stored schedule. Its secrets cannot be read. */
export function Schedule({ schedule, onEdit }: { schedule: BackupSchedule; onEdit: () => void }) {
  const { t } = useTranslation('backups');
  const format = useFormat();
  const [isRemoving, setRemoving] = useState(false);
  const { repository, environments, everyS, keepS, continuous } = schedule;
  const length = useIntervalText();
  const folderNodes = useCall('Restores/GetTransferSettings', {}).data?.folderNodes ?? [];
  return (
    <Section
      title={t('schedule.title')}
      actions={
        <div className={styles.buttons}>
          <Button small icon={Pencil} onPress={onEdit}>
            {t('schedule.change')}
          </Button>
          <Button small icon={Trash2} onPress={() => setRemoving(true)}>
            {t('schedule.remove')}
          </Button>
        </div>
      }
    >
      <Facts
        facts={[
          { label: t('schedule.repository'), value: <Text code>{repository}</Text>, copy: repository },
          {
            label: t('schedule.scope'),
            value: environments.length ? <Text>{format.list(environments)}</Text> : t('schedule.everything'),
          },
          { label: t('schedule.every'), value: length(everyS) },
          { label: t('schedule.keep'), value: length(keepS) },
          { label: t('schedule.continuous'), value: t(continuous ? 'schedule.continuousOn' : 'schedule.continuousOff') },
        ]}
      />
      {folderNodes.length > 0 && <Note tone="warn">{t('schedule.localFolder', { nodes: folderNodes.join(', ') })}</Note>}
      {isRemoving && <RemoveSchedule onClose={() => setRemoving(false)} />}
    </Section>
  );
}

/** Offers to resume a restored schedule, which setting it again does. */
export function Paused({ schedule }: { schedule: BackupSchedule }) {
  const { t } = useTranslation('backups');
  const condition = asShown('Backups/GetBackupSchedule', {});
  const resume = useChange(() => call('Backups/SetBackupSchedule', { schedule }, { condition }), {
    refreshes: ['Backups/GetBackupSchedule', 'Doctor/Diagnose', 'Audit/ReadAudit'],
  });
  const button = (
    <Button small onPress={() => resume.mutate()}>
      {t('schedule.resume')}
    </Button>
  );
  return (
    <Note tone="warn" actions={button}>
      {t('schedule.paused')}
    </Note>
  );
}

function RemoveSchedule({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation('backups');
  const send = useConditionalCall('Backups/GetBackupSchedule', {});
  const remove = useChange(() => send('Backups/RemoveBackupSchedule', {}, { repeatable: true }), {
    refreshes: ['Backups/GetBackupSchedule', 'Doctor/Diagnose', 'Audit/ReadAudit'],
    onDone: () => notify(t('schedule.removed')),
    quiet: true,
  });
  return (
    <FormDialog
      isDanger
      title={t('schedule.removeQuestion')}
      action={t('schedule.remove')}
      onSubmit={() => remove.mutateAsync()}
      onClose={onClose}
    >
      <p>{t('schedule.removeEffect')}</p>
      <p>{t('schedule.removeSecrets')}</p>
    </FormDialog>
  );
}
