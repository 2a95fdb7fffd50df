import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { isError } from '@/api/error';
import { useChange } from '@/api/hooks';
import type { BsonDocument, Form } from '@/api/types';
import { notify } from '@/app/notify';
import { usePreferences } from '@/app/preferences';
import { FormDialog } from '@/ui/FormDialog';
import { Note } from '@/ui/notes';
import { changesOf, type Edit } from './changes';
import { FieldInput } from './FieldInput';

export interface RowDialogProps {
  form: Form;
  /** As it was listed; undefined adds a row. */
  row: BsonDocument | undefined;
  onClose: () => void;
  onSaved: () => void;
}

const isConflict = (error: unknown) => isError(error, 'aborted');

/** Adds or changes a row. */
export function RowDialog({ form, row, onClose, onSaved }: RowDialogProps) {
  const { t } = useTranslation(['forms', 'common']);
  const [edits, setEdits] = useState<ReadonlyMap<string, Edit>>(new Map());
  const { values, images, invalid, isEmpty } = changesOf(form, row, edits, usePreferences().timeZone === 'UTC');
  const { env, collection } = form;
  const save = useChange(() => call('Forms/SaveFormRow', { env, collection, previous: row, values, images }), {
    refreshes: ['Forms/ListFormRows', 'Data/Execute'],
    onDone: () => {
      notify(t('common:saved'));
      onSaved();
    },
    quiet: true,
  });
  return (
    <FormDialog
      title={t(row ? 'changeRow' : 'addRow')}
      action={t('common:save')}
      width="medium"
      whyNot={invalid.length ? t('invalid') : undefined}
      onSubmit={async () => (row && isEmpty) || save.mutateAsync()}
      isShownAtField={isConflict}
      onClose={onClose}
    >
      {form.fields.map((field) => (
        <FieldInput
          key={field.name}
          form={form}
          row={row}
          field={field}
          edit={edits.get(field.name)}
          isInvalid={invalid.includes(field.name)}
          onChange={(edit) => setEdits((before) => new Map(before).set(field.name, edit))}
        />
      ))}
      {isConflict(save.error) && <Note tone="danger">{t('conflict')}</Note>}
    </FormDialog>
  );
}
