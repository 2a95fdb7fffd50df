import { type FormEvent, type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Button } from './Button';
import { Dialog } from './Dialog';
import styles from './FormDialog.module.css';
import { ErrorNote } from './notes';

export interface FormDialogProps {
  title: ReactNode;
  onClose: () => void;
  /** Fields, and what there is to know. */
  children: ReactNode;
  /** On the button: "Create". */
  action: string;
  /** Does it; the dialog closes when that has succeeded and shows the error when not. */
  onSubmit: () => Promise<unknown>;
  /** Why it cannot be done with these values. */
  whyNot?: string | undefined;
  /** Whether the caller shows this error at a field, so that the dialog does not repeat it. */
  isShownAtField?: (error: unknown) => boolean;
  isDanger?: boolean;
  width?: 'narrow' | 'medium';
}

/** Asks for some values and does something with them. Render it only while it is open: what was typed goes with it. */
export function FormDialog(props: FormDialogProps) {
  const { title, onClose, children, action, onSubmit, whyNot, isShownAtField, isDanger, width = 'narrow' } = props;
  const { t } = useTranslation('ui');
  const [isPending, setPending] = useState(false);
  const [error, setError] = useState<unknown>();

  const submit = async (event: FormEvent) => {
    event.preventDefault();
    if (whyNot || isPending) return;
    setPending(true);
    setError(undefined);
    try {
      await onSubmit();
      onClose();
    } catch (cause) {
      if (!isShownAtField?.(cause)) setError(cause);
    } finally {
      setPending(false);
    }
  };

  return (
    <Dialog isOpen title={title} onClose={onClose} width={width}>
      <form className={styles.form} onSubmit={(event) => void submit(event)}>
        {children}
        {error !== undefined && <ErrorNote error={error} />}
        <div className={styles.actions}>
          <Button type="submit" kind={isDanger ? 'danger' : 'primary'} isPending={isPending} whyNot={whyNot}>
            {action}
          </Button>
          <Button onPress={onClose}>{t('cancel')}</Button>
        </div>
      </form>
    </Dialog>
  );
}
