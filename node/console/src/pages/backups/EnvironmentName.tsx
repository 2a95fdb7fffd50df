import { useTranslation } from 'react-i18next';
import { Text } from '@/ui/Text';
import { CLUSTER } from './periods';

/** The name of an environment in the repository, or what `_cluster` stands for. */
export function EnvironmentName({ env }: { env: string }) {
  const { t } = useTranslation('backups');
  return env === CLUSTER ? t('cluster') : <Text>{env}</Text>;
}
