import { useTranslation } from 'react-i18next';
import { useFormat } from '@/ui/format';
import tab from '../tools.module.css';

/** How far back the history goes. */
export function Reach({ ms }: { ms: number }) {
  const { t } = useTranslation('history');
  const format = useFormat();
  return <p className={tab.hint}>{t('reach', { time: format.dateTime(ms) })}</p>;
}
