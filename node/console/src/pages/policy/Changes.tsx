import { useTranslation } from 'react-i18next';
import type { Policy } from '@/api/types';
import { Table } from '@/ui/Table';
import { changesBetween, groupOf } from './settings';
import { SettingValue, useSettingWords } from './words';

/** The settings whose values differ between two policies. */
export function Changes({ before, after }: { before: Policy; after: Policy }) {
  const { t } = useTranslation('policy');
  const words = useSettingWords();
  const titleOf = (setting: string) => {
    const { title } = words(setting);
    return groupOf(setting) === 'user' ? t('preset.perUser', { title }) : title;
  };
  return (
    <Table
      label={t('preset.changes')}
      rows={changesBetween(before, after)}
      rowKey={(row) => row.after.name}
      empty={<p>{t('preset.noChanges')}</p>}
      columns={[
        { id: 'name', title: t('preset.setting'), render: (row) => titleOf(row.after.name) },
        { id: 'before', title: t('preset.before'), render: (row) => <SettingValue {...row.before} /> },
        { id: 'after', title: t('preset.after'), render: (row) => <SettingValue {...row.after} /> },
      ]}
    />
  );
}
