import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';

/** The feature level from which a cluster keeps history. */
const HISTORY_LEVEL = 5;

/** Says whether a change of documents can be undone. It promises that only once the cluster is known to keep history. */
export function useRemedy(isShown = true): string {
  const { t } = useTranslation('history');
  const { data, error } = useCall('Upgrades/GetUpgradeStatus', isShown ? {} : undefined);
  if (!data && !error) return '';
  return t(data && data.level >= HISTORY_LEVEL ? 'remedy' : 'noRemedy');
}
