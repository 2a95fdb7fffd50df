import { ImagePlus, X } from 'lucide-react';
import { type ReactNode, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { FormField, FormImage } from '@/api/types';
import { Button, IconButton } from '@/ui/Button';
import { Note } from '@/ui/notes';
import styles from './forms.module.css';

const TYPES = ['image/jpeg', 'image/png', 'image/gif', 'image/webp'];
const MIB_MAX = 5;

function base64Of(file: File): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^[^,]*,/, ''));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(file);
  });
}

export interface PictureInputProps {
  field: FormField;
  label: string;
  /** The present picture, if there is one. */
  children: ReactNode;
  onChange: (image: FormImage | null) => void;
}

export function PictureInput({ field, label, children, onChange }: PictureInputProps) {
  const { t } = useTranslation('forms');
  const input = useRef<HTMLInputElement>(null);
  const [isRefused, setRefused] = useState(false);
  const choose = async (file: File) => {
    const fits = TYPES.includes(file.type) && file.size <= MIB_MAX * 2 ** 20;
    const content = fits ? await base64Of(file).catch(() => '') : '';
    setRefused(!content);
    if (content) onChange({ field: field.name, content, contentType: file.type });
  };
  return (
    <fieldset className={styles.field}>
      <legend>{label}</legend>
      <div className={styles.line}>
        {children}
        <Button icon={ImagePlus} onPress={() => input.current?.click()}>
          {t('picture.choose')}
        </Button>
        {children && !field.required && <IconButton icon={X} label={t('picture.remove')} onPress={() => onChange(null)} />}
      </div>
      <input
        ref={input}
        hidden
        type="file"
        accept={TYPES.join()}
        onChange={({ target }) => {
          const file = target.files?.[0];
          if (file) void choose(file);
          // The same file can be chosen again.
          target.value = '';
        }}
      />
      {isRefused && <Note tone="danger">{t('picture.rule', { limit: MIB_MAX })}</Note>}
    </fieldset>
  );
}
