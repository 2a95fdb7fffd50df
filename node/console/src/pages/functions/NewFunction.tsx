import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useCall, useChange } from '@/api/hooks';
import { notify } from '@/app/notify';
import { go } from '@/app/place';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { AFTER_DEPLOY, deploySource } from './deploy';
import styles from './NewFunction.module.css';
import { isFunctionName } from './names';
import { TEMPLATES, type Template, templateFiles } from './templates';
import { configIn } from './upload/configJson';

/** Makes a function from a template, and opens it. */
export function NewFunction({ env, onClose }: { env: string; onClose: () => void }) {
  const { t, i18n } = useTranslation(['functions', 'common']);
  const [name, setName] = useState('');
  const [template, setTemplate] = useState<Template>('hello');
  const { data } = useCall('Functions/List', { env });
  const isTaken = data?.functions.some((one) => one.name === name);
  const problem = isTaken ? t('taken') : isFunctionName(name) ? undefined : t('nameRule');
  const create = useChange(
    async () => {
      const files = templateFiles(template, name, i18n.language);
      return deploySource({ env, name, files, config: configIn(files), base: 0 });
    },
    {
      refreshes: AFTER_DEPLOY,
      quiet: true,
      onDone: () => {
        notify(t('created', { name }));
        go(['functions', name]);
      },
    },
  );
  return (
    <FormDialog
      width="medium"
      title={t('new')}
      action={t('common:create')}
      whyNot={problem}
      onClose={onClose}
      onSubmit={() => create.mutateAsync()}
    >
      <TextField
        label={t('common:name')}
        hint={t('nameRule')}
        error={name ? problem : undefined}
        code
        autoFocus
        value={name}
        onChange={setName}
      />
      <fieldset className={styles.templates}>
        <legend>{t('template')}</legend>
        {TEMPLATES.map((id) => (
          <label key={id}>
            <input type="radio" name="template" checked={id === template} onChange={() => setTemplate(id)} />
            <span>
              <strong>{t(`templates.${id}.name`)}</strong>
              <small>{t(`templates.${id}.text`)}</small>
            </span>
          </label>
        ))}
      </fieldset>
    </FormDialog>
  );
}
