import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { useChange } from '@/api/hooks';
import type { BsonDocument, Form } from '@/api/types';
import { notify } from '@/app/notify';
import { Facts } from '@/ui/Facts';
import { FormDialog } from '@/ui/FormDialog';
import { Cell } from './Cell';
import { labelOf } from './form';

/** Enough to recognize the row. */
const FIELDS_SHOWN = 3;

export function RemoveRow({ form, row, onClose }: { form: Form; row: BsonDocument; onClose: () => void }) {
  const { t } = useTranslation(['forms', 'common']);
  const remove = useChange(
    () => call('Forms/RemoveFormRow', { env: form.env, collection: form.collection, row: { _id: row._id } }),
    {
      refreshes: ['Forms/ListFormRows', 'Data/Execute'],
      onDone: () => notify(t('common:deleted')),
      quiet: true,
    },
  );
  return (
    <FormDialog
      isDanger
      title={t('removeRow')}
      action={t('common:delete')}
      onSubmit={() => remove.mutateAsync()}
      onClose={onClose}
    >
      <Facts
        facts={form.fields
          .slice(0, FIELDS_SHOWN)
          .map((field) => ({ label: labelOf(field), value: <Cell form={form} row={row} field={field} /> }))}
      />
      <p>{t('removeRowText')}</p>
    </FormDialog>
  );
}
