import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { useSaving } from '@/pages/home/Stored';
import { CopyAs } from '@/ui/Copy';
import { Facts } from '@/ui/Facts';
import { useFormat } from '@/ui/format';
import { ErrorNote } from '@/ui/notes';
import { CheckFiles } from './CheckFiles';
import styles from './check.module.css';

/** All lines are there before their figures, so that what is below does not move away under a finger. */
const UNKNOWN = '–';

/** How much there is, what sharing saves, and whether all of it is intact. */
export function StorageTab() {
  const { t } = useTranslation('files');
  const { env } = usePlace();
  const format = useFormat();
  const { data: usage, error, refetch } = useCall('Storage/Usage', { env });
  const saving = useSaving();
  const amount = (count: number, bytes: number) => `${format.number(count)} · ${format.bytes(bytes)}`;
  return (
    <div className={styles.tab}>
      <Section title={t('usage')} actions={<CopyAs of={{ method: 'Storage/Usage', request: { env } }} />}>
        {error && <ErrorNote error={error} onRetry={refetch} />}
        {(usage || !error) && (
          <Facts
            facts={[
              { label: t('tabs.files'), value: usage ? amount(usage.files, usage.bytes) : UNKNOWN },
              { label: t('tabs.deleted'), value: usage ? amount(usage.deletedFiles, usage.deletedBytes) : UNKNOWN },
              { label: t('unfinished'), value: usage ? amount(usage.unfinishedParts, usage.unfinishedBytes) : UNKNOWN },
              {
                label: t('savedBySharing'),
                value: saving ? (
                  <>
                    <strong>{format.percent(saving.share)}</strong>{' '}
                    {t('savedText', { stored: format.bytes(saving.stored), plain: format.bytes(saving.plain) })}
                  </>
                ) : (
                  UNKNOWN
                ),
              },
            ]}
          />
        )}
      </Section>
      <CheckFiles contents={usage && usage.files + usage.deletedFiles + usage.unfinishedParts} />
    </div>
  );
}
