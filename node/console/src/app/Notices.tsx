import { Check, CircleAlert, Info, X } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import { ApiError } from '@/api/error';
import { Button, IconButton } from '@/ui/Button';
import { CopyButton } from '@/ui/Copy';
import { ErrorText } from '@/ui/errorText';
import { Text } from '@/ui/Text';
import styles from './Notices.module.css';
import { dismiss, type Notice, useNotices } from './notify';

const ICONS = { ok: Check, info: Info, danger: CircleAlert };

export function Notices() {
  const { t } = useTranslation('shell');
  const notices = useNotices();
  return (
    <section className={styles.notices} aria-label={t('notices')}>
      {notices.map((notice) => (
        <Entry key={notice.id} notice={notice} />
      ))}
    </section>
  );
}

function Entry({ notice: { id, tone, content, action } }: { notice: Notice }) {
  const { t } = useTranslation('ui');
  const Icon = ICONS[tone];
  const requestId = content instanceof ApiError ? content.requestId : '';
  return (
    <div className={styles.notice} role={tone === 'danger' ? 'alert' : 'status'}>
      <Icon className={styles[tone]} />
      <div className={styles.text}>
        {typeof content === 'string' ? <Text lines>{content}</Text> : <ErrorText error={content} />}
        {requestId && (
          <span className={styles.request}>
            <code>{requestId}</code>
            <CopyButton text={requestId} label={t('copyRequestId')} />
          </span>
        )}
      </div>
      {action && (
        <Button
          small
          onPress={() => {
            action.onPress();
            dismiss(id);
          }}
        >
          {action.label}
        </Button>
      )}
      <IconButton small icon={X} label={t('close')} onPress={() => dismiss(id)} />
    </div>
  );
}
