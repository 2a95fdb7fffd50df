import { type KeyboardEvent, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { notifyError } from '@/app/notify';
import { useUtc } from '@/app/preferences';
import { localText } from '@/values/localDate';
import { parseScalar } from '@/values/parse';
import type { Scalar } from '@/values/value';
import styles from './documents.module.css';

export interface ScalarFieldProps {
  /** What it is the value of. */
  label: string;
  /** What is there, or a value without text of the type that is to be written. */
  value: Scalar;
  /** Gets the new value; undefined when all stays as it was. */
  onDone: (next: Scalar | undefined) => void;
}

/** A value that is being edited where it stands: Enter or leaving the field saves it, Escape does not. */
export function ScalarField({ label, value, onDone }: ScalarFieldProps) {
  const { t } = useTranslation('data');
  const isUtc = useUtc();
  const [text, setText] = useState(localText(value, isUtc));
  // Taking the field away takes the focus from it, which must not count a second time.
  const isOver = useRef(false);
  const next = parseScalar(value.type, text, isUtc);

  const end = (result: Scalar | undefined) => {
    if (isOver.current) return;
    isOver.current = true;
    onDone(result && result.text !== value.text ? result : undefined);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== 'Enter' && event.key !== 'Escape') return;
    event.preventDefault();
    event.stopPropagation();
    if (event.key === 'Escape') end(undefined);
    else if (next) end(next);
  };
  const onBlur = () => {
    if (!next && text !== value.text) notifyError(new Error(t('notOfType', { text, type: value.type })));
    end(next);
  };
  const shared = {
    'aria-label': label,
    className: styles.scalar,
    value: text,
    onKeyDown,
    onBlur,
    autoFocus: true,
  };

  if (value.type === 'bool') {
    return (
      <select {...shared} onChange={(event) => setText(event.target.value)}>
        {!value.text && <option value="">–</option>}
        <option value="true">true</option>
        <option value="false">false</option>
      </select>
    );
  }
  return (
    <input
      {...shared}
      spellCheck={false}
      autoComplete="off"
      aria-invalid={next || !text ? undefined : true}
      onChange={(event) => setText(event.target.value)}
    />
  );
}
