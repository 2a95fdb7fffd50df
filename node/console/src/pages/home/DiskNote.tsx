import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Link } from '@/app/Link';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';

const EVERY_MS = 15_000;
/** Below this share of its reserve, a node accepts no writes at all. */
const FLOOR = 1 / 16;

/** Says which disk is full or nearly so, and where space can be freed. */
export function DiskNote() {
  const { t } = useTranslation('home');
  const format = useFormat();
  const { data } = useCall('Space/GetSpace', {}, { everyMs: EVERY_MS });
  const disks = data?.nodes.flatMap(({ node, disks }) => disks.map((disk) => ({ ...disk, node }))) ?? [];
  const worst = disks.find(({ state }) => state === 'full') ?? disks.find(({ state }) => state === 'nearly_full');
  if (!worst) return null;
  const { node, name, state, freeBytes, reserveBytes, daysLeft } = worst;
  const isFull = state === 'full';
  const isExhausted = name === 'data_dir' && freeBytes < reserveBytes * FLOOR;
  const fullText = isExhausted ? 'disk.exhausted' : 'disk.full';
  return (
    <Note tone={isFull ? 'danger' : 'warn'}>
      <p>
        {t(isFull ? fullText : 'disk.nearlyFull', {
          node,
          free: format.bytes(freeBytes),
          reserve: format.bytes(reserveBytes),
        })}{' '}
        {!isFull && daysLeft !== undefined && t('disk.daysLeft', { days: daysLeft })}
      </p>
      <p>
        <Link to={['cluster']}>{t('disk.toUse')}</Link>
        {!isExhausted && (
          <>
            {' · '}
            <Link to={['data']}>{t('disk.toData')}</Link> ·{' '}
            <Link to={['files']} search={{ tab: 'deleted' }}>
              {t('disk.toFiles')}
            </Link>
          </>
        )}
      </p>
    </Note>
  );
}
