import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { SiteInfo } from '@/api/types';
import { notify } from '@/app/notify';
import { Person } from '@/pages/access/audit/Person';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { Bytes, RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { Table } from '@/ui/Table';
import { RollbackDialog } from './RollbackDialog';

export interface SiteVersionsProps {
  env: string;
  site: SiteInfo;
  /** Why the operator cannot change the site. */
  refusal: string | undefined;
}

/** The versions that are kept. Any of them can be made live. */
export function SiteVersions({ env, site: { live, versions }, refusal }: SiteVersionsProps) {
  const { t } = useTranslation(['site', 'common']);
  const format = useFormat();
  const [chosen, setChosen] = useState<number>();
  const change = useChange(
    (number: number) => call('Sites/Rollback', { env, number }, { condition: asShown('Sites/Describe', { env }) }),
    { refreshes: ['Sites/Describe'] },
  );
  const makeLive = (number: number) =>
    change.mutate(number, {
      onSuccess: () => notify(t('isLive', { number }), { label: t('common:undo'), onPress: () => change.mutate(live) }),
    });
  return (
    <>
      <Table
        label={t('versions')}
        rows={versions}
        rowKey={({ number }) => String(number)}
        columns={[
          {
            id: 'number',
            title: t('version'),
            render: ({ number }) => (
              <>
                {number}{' '}
                {number === live && (
                  <Badge tone="ok" hasDot>
                    {t('live')}
                  </Badge>
                )}
              </>
            ),
          },
          { id: 'when', title: t('common:created'), render: ({ createdAtMs }) => <RelativeTime ms={createdAtMs} /> },
          { id: 'by', title: t('by'), isExtra: true, render: ({ createdBy }) => <Person by={createdBy} /> },
          { id: 'files', title: t('files'), isNumber: true, isExtra: true, render: ({ files }) => format.number(files) },
          { id: 'size', title: t('common:size'), isNumber: true, isExtra: true, render: ({ bytes }) => <Bytes value={bytes} /> },
        ]}
        actions={({ number }) =>
          number !== live && (
            <Button
              small
              whyNot={refusal}
              isPending={change.isPending && change.variables === number}
              onPress={() => setChosen(number)}
            >
              {t(number < live ? 'rollBack' : 'makeLive')}
            </Button>
          )
        }
      />
      {chosen !== undefined && (
        <RollbackDialog
          env={env}
          number={chosen}
          onClose={() => setChosen(undefined)}
          onConfirm={() => {
            setChosen(undefined);
            makeLive(chosen);
          }}
        />
      )}
    </>
  );
}
