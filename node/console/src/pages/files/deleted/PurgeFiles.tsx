import { Trash2 } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { PurgeFilesResponse } from '@/api/types';
import { useAccess } from '@/app/access';
import { notify } from '@/app/notify';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { useFormat } from '@/ui/format';
import { CHANGED } from '../change/changes';

function outcomeOf({ unreachableNodes, waitsForBackup }: PurgeFilesResponse) {
  if (unreachableNodes.length) return 'purge.doneAfterNodes';
  return waitsForBackup ? 'purge.doneAfterBackup' : 'purge.done';
}

/** Deletes all deleted files permanently, after a dry run has counted them. */
export function PurgeFiles() {
  const { t } = useTranslation('files');
  const { env } = usePlace();
  const format = useFormat();
  const refusal = useAccess().whyNot('schema.change');
  const count = useChange(() => call('FilePurge/PurgeFiles', { env, dryRun: true }));
  const purge = useChange(() => call('FilePurge/PurgeFiles', { env }), {
    refreshes: [...CHANGED],
    quiet: true,
    onDone: (answer) => notify(t(outcomeOf(answer))),
  });
  const { files = 0, bytes = 0 } = count.data ?? {};
  return (
    <>
      <Button small icon={Trash2} isPending={count.isPending} whyNot={refusal} onPress={() => count.mutate()}>
        {t('purge.open')}
      </Button>
      <ConfirmByName
        isOpen={count.isSuccess}
        title={t('purge.title')}
        name={env}
        losses={[`${t('files', { count: files, number: format.number(files) })} · ${format.bytes(bytes)}`]}
        remedy={t('purge.remedy')}
        action={t('purge.action')}
        onConfirm={() => purge.mutateAsync()}
        onClose={() => count.reset()}
      />
    </>
  );
}
