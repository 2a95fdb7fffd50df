import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown, useAsOpened } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { Condition } from '@/api/transport';
import type { Form } from '@/api/types';
import { keptDraft, useKeptDraft } from '@/app/drafts';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { go } from '@/app/place';
import { idOf } from '@/pages/forms/form';
import { Button } from '@/ui/Button';
import { classes } from '@/ui/classes';
import { FormDialog } from '@/ui/FormDialog';
import { Checkbox, TextField } from '@/ui/fields';
import { ErrorNote, Note } from '@/ui/notes';
import tools from '../tools.module.css';
import { problemOf, tidy } from './definition';
import { Editors } from './Editors';
import { FieldList } from './FieldList';
import styles from './form.module.css';

interface FormDraft {
  form: Form;
  /** That the stored form is as it was when the changes began. */
  condition: Condition | undefined;
}

/** Where the unsaved changes of a collection's form are kept. */
export const draftKey = ({ env, collection }: Pick<Form, 'env' | 'collection'>) => `form/${env}/${collection}`;

export interface FormEditorProps {
  /** Undefined until the form is saved for the first time. */
  saved: Form | undefined;
  /** What a new form starts with. */
  proposal: Form;
  onRemoved: () => void;
}

export function FormEditor({ saved, proposal, onRemoved }: FormEditorProps) {
  const { t } = useTranslation(['forms', 'common', 'ui']);
  const [draft, setDraft] = useKeptDraft<FormDraft>(draftKey(proposal));
  const [isRemoving, setRemoving] = useState(false);
  const shown = () => asShown('Forms/ListForms', { env: proposal.env });
  const { form, condition } = draft ?? { form: saved ?? proposal, condition: shown() };
  const change = (changes: Partial<Form>) => setDraft({ form: { ...form, ...changes }, condition });
  const problem = problemOf(tidy(form));
  const save = useChange(() => call('Forms/SetForm', { form: tidy(form) }, { condition }), {
    refreshes: ['Forms/ListForms', 'Forms/ListFormRows', 'Audit/ReadAudit'],
    quiet: true,
  });
  const opened = useAsOpened(isRemoving, 'Forms/ListForms', { env: proposal.env });
  const remove = useChange(
    () => call('Forms/RemoveForm', { env: form.env, collection: form.collection }, { condition: opened }),
    {
      refreshes: ['Forms/ListForms', 'Audit/ReadAudit'],
      onDone: () => {
        setDraft(undefined);
        notify(t('define.removed'));
        onRemoved();
      },
      quiet: true,
    },
  );
  // Runs after the list has been refreshed, so the old form does not reappear. Keeps what was typed meanwhile.
  const onSaved = () => {
    const present = keptDraft<FormDraft>(draftKey(proposal));
    setDraft(present && present !== draft ? { form: present.form, condition: shown() } : undefined);
    notify(t('common:saved'));
  };
  const discard = () => {
    setDraft(undefined);
    save.reset();
    if (!saved) onRemoved();
  };
  return (
    <div className={classes(tools.tab, styles.editor)}>
      <p className={tools.lead}>{t('define.about')}</p>
      <div className={styles.title}>
        <TextField
          label={t('define.title')}
          placeholder={form.collection}
          value={form.title}
          onChange={(title) => change({ title })}
        />
      </div>
      <Section title={t('define.fields')}>
        <FieldList fields={form.fields} proposed={proposal.fields} onChange={(fields) => change({ fields })} />
      </Section>
      <Section title={t('define.editors')}>
        <div className={styles.list}>
          <p className={tools.hint}>{t('define.editorsText')}</p>
          <Editors names={form.editors} onChange={(editors) => change({ editors })} />
        </div>
      </Section>
      <div className={styles.line}>
        <Checkbox isSelected={form.canAdd} onChange={(canAdd) => change({ canAdd })}>
          {t('define.canAdd')}
        </Checkbox>
        <Checkbox isSelected={form.canRemove} onChange={(canRemove) => change({ canRemove })}>
          {t('define.canRemove')}
        </Checkbox>
      </div>
      {save.data?.fields.map(
        ({ name, mismatch }) =>
          mismatch && (
            <Note key={name} tone="warn">
              {t('define.mismatch', { name, unfit: mismatch.count, checked: mismatch.checked, id: mismatch.exampleId })}
            </Note>
          ),
      )}
      {save.error && <ErrorNote error={save.error} />}
      <div className={styles.line}>
        <Button
          kind="primary"
          isPending={save.isPending}
          whyNot={problem && t(`define.problems.${problem}`)}
          onPress={() => void save.mutateAsync().then(onSaved, () => undefined)}
        >
          {t('common:save')}
        </Button>
        <Button
          whyNot={saved && !draft ? undefined : t('define.saveFirst')}
          onPress={() => go(['forms'], { env: '', search: { form: idOf(form) } })}
        >
          {t('define.open')}
        </Button>
        {saved ? (
          <Button kind="danger" onPress={() => setRemoving(true)}>
            {t('define.remove')}
          </Button>
        ) : (
          <Button onPress={discard}>{t('common:cancel')}</Button>
        )}
        {draft && saved && <Button onPress={discard}>{t('ui:conflict.discard')}</Button>}
        {draft && <span className={tools.hint}>{t('common:unsaved')}</span>}
      </div>
      {isRemoving && (
        <FormDialog
          isDanger
          title={t('define.remove')}
          action={t('common:remove')}
          onSubmit={() => remove.mutateAsync()}
          onClose={() => setRemoving(false)}
        >
          <p>{t('define.removeText')}</p>
        </FormDialog>
      )}
    </div>
  );
}
