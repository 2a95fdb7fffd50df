import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import type { EndUser } from '@/api/types';
import { Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { useActText } from '@/pages/access/audit/acts';
import { Person } from '@/pages/access/audit/Person';
import { RelativeTime } from '@/ui/figures';
import { Table } from '@/ui/Table';

/** Entries about users that are looked through, and shown. */
const LOOKED_MAX = 1000;
const SHOWN_MAX = 10;

/** What was done to the account, by the audit log; nothing when that was nothing. */
export function History({ user }: { user: EndUser }) {
  const { t } = useTranslation('users');
  const { env } = usePlace();
  const actText = useActText();
  const { data } = useCall('Audit/ReadAudit', { env, action: 'user', limit: LOOKED_MAX });
  // Entries of earlier releases may have the user name.
  const isAbout = (target: string) => target === user.uid || (target !== '' && target === user.username);
  const entries = (data?.entries ?? []).filter(({ target, outcome }) => outcome === 'ok' && isAbout(target));
  if (!entries.length) return null;
  return (
    <Section title={t('history')}>
      <Table
        label={t('history')}
        rows={entries.slice(-SHOWN_MAX).reverse()}
        rowKey={({ id }) => id}
        columns={[
          { id: 'what', title: t('what'), render: actText },
          { id: 'by', title: t('by'), render: ({ by }) => <Person by={by} /> },
          { id: 'when', title: t('when'), render: ({ atMs }) => <RelativeTime ms={atMs} /> },
        ]}
      />
    </Section>
  );
}
