import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Triggers } from '@/api/transport';
import type { BsonDocument, TriggerRuns } from '@/api/types';
import { JsonEditor } from '@/ui/code/CodeEditor';
import { FormDialog } from '@/ui/FormDialog';
import { Note } from '@/ui/notes';
import { JsonError } from '@/values/json';
import { fromText } from '@/values/parse';
import { encodeDocument } from '@/values/value';
import { TriggerChoice } from '../TriggerChoice';
import { startTask } from '../tasks';
import { type Asked, Listed } from './Listed';
import { checkUpdate, updateDocuments } from './updateDocuments';
import type { Target } from './walk';

export interface UpdateDialogProps extends Asked {
  onStart: () => void;
  onClose: () => void;
}

/** Plain fields are set; update operators are sent as they are. Undefined for any other text, and for a mix of both. */
function updateOf(text: string): BsonDocument | undefined {
  try {
    const value = fromText(text);
    if (value.type !== 'object' || !value.fields.length) return undefined;
    const operators = value.fields.filter(([name]) => name.startsWith('$')).length;
    if (!operators) return { $set: encodeDocument(value) };
    return operators === value.fields.length ? encodeDocument(value) : undefined;
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/** Keeps the dialog open, which now asks about the triggers. */
class Undecided extends Error {}

/** Asks for one change and applies it to all chosen documents. */
export function UpdateDialog({ onStart, ...props }: UpdateDialogProps) {
  return <Listed {...props}>{(target) => <Question target={target} onStart={onStart} onClose={props.onClose} />}</Listed>;
}

function Question({ target, onStart, onClose }: { target: Target } & Pick<UpdateDialogProps, 'onStart' | 'onClose'>) {
  const { t } = useTranslation('data');
  const [text, setText] = useState('{\n  \n}');
  const update = updateOf(text);
  const remedy = useTranslation('history').t('remedy');
  const [triggers, setTriggers] = useState<readonly TriggerRuns[]>([]);
  const [choice, setChoice] = useState<Triggers>();
  const edit = (next: string) => {
    setText(next);
    setTriggers([]);
    setChoice(undefined);
  };
  const whyNot = () => {
    if (!update) return t('update.fieldsFirst');
    return triggers.length && !choice ? t('triggers.chooseFirst') : undefined;
  };
  const start = async () => {
    if (!update) return;
    const running = await checkUpdate(target, update);
    setTriggers(running);
    if (running.length && !choice) throw new Undecided();
    onStart();
    void startTask({ env: target.env, collection: target.find.collection ?? '', label: t('update.label') }, async (control) => ({
      text: t('update.done', { count: await updateDocuments(target, { update, triggers: choice }, control) }),
    }));
  };
  return (
    <FormDialog
      width="medium"
      title={t('update.title', { count: target.ids.length })}
      action={t('update.action')}
      whyNot={whyNot()}
      isShownAtField={(error) => error instanceof Undecided}
      onSubmit={start}
      onClose={onClose}
    >
      <p>{t('update.text')}</p>
      <JsonEditor label={t('update.fields')} lines={8} value={text} onChange={edit} />
      <TriggerChoice triggers={triggers} value={choice} onChange={setChoice} />
      <Note>{t('update.checked', { remedy })}</Note>
    </FormDialog>
  );
}
