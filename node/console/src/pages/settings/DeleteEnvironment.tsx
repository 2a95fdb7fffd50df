import { useTranslation } from 'react-i18next';
import { useConditionalCall } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { go, usePlace } from '@/app/place';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { Text } from '@/ui/Text';

export interface DeleteEnvironmentProps {
  name: string;
  /** The environment to switch to if the open one is deleted. */
  fallback: string | undefined;
  onClose: () => void;
}

/** Asks for the name of an environment, and deletes it. */
export function DeleteEnvironment({ name, fallback, onClose }: DeleteEnvironmentProps) {
  const { t } = useTranslation('settings');
  const { env } = usePlace();
  const send = useConditionalCall('Cluster/ListEnvironments', {});
  const remove = useChange(() => send('Deletions/DeleteEnvironment', { name }), {
    refreshes: ['Cluster/ListEnvironments', 'Deletions/ListDeletedEnvironments'],
    quiet: true,
    onDone: () => {
      notify(t('delete.done', { name }));
      if (name === env && fallback) go(['settings'], { env: fallback, replace: true });
    },
  });
  return (
    <ConfirmByName
      isOpen
      title={<Text>{t('delete.title', { name })}</Text>}
      name={name}
      losses={[t('delete.content'), t('delete.access')]}
      remedy={t('delete.remedy')}
      action={t('delete.action')}
      onConfirm={() => remove.mutateAsync()}
      onClose={onClose}
    />
  );
}
