import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { usePolicy } from '@/api/policy';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import type { Target } from '@/app/place';
import { canBeRegistered } from '@/pages/enter/miniProgram';
import { StatusDot } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import styles from './GoLive.module.css';

/** The steps of `docs/start/go-live.md` that the console can check. Disappears when all are done. Requires an owner. */
export default function GoLive({ env, onHide }: { env: string; onHide: () => void }) {
  const { t } = useTranslation('goLive');
  const wechat = useCall('Auth/ListWechat', { env }).data;
  const policy = usePolicy(env).data;
  const backups = useCall('Backups/GetBackupSchedule', {}).data;
  const alerts = useCall('Alerts/ListAlertReceivers', {}).data;
  if (!wechat || !policy || !backups || !alerts) return null;

  const covered = backups.schedule?.environments;
  const steps = [
    { id: 'domain', to: ['settings', 'connect', env], isDone: canBeRegistered(new URL(location.origin)) },
    { id: 'secret', to: ['wechat'], isDone: wechat.apps.length > 0 },
    { id: 'preset', to: ['policy'], isDone: policy.preset === 'production' },
    { id: 'backups', to: ['backups'], isDone: covered !== undefined && (!covered.length || covered.includes(env)) },
    { id: 'alerts', to: ['alerts'], isDone: alerts.receivers.length > 0 },
  ] as const satisfies { id: string; to: Target; isDone: boolean }[];
  const left = steps.filter(({ isDone }) => !isDone).length;
  if (!left) return null;
  return (
    <Section
      title={t('title', { count: left })}
      actions={
        <Button small kind="quiet" onPress={onHide}>
          {t('hide')}
        </Button>
      }
    >
      <ol className={styles.steps}>
        {steps.map(({ id, to, isDone }) => (
          <li key={id}>
            <StatusDot tone={isDone ? 'ok' : 'warn'} label={t(isDone ? 'done' : 'open')} />
            <Link to={to}>{t(`steps.${id}.title`)}</Link>
            <span className={styles.text}>{isDone ? t('done') : t(`steps.${id}.text`)}</span>
          </li>
        ))}
      </ol>
      <p className={styles.last}>
        <Link to={['doctor']}>{t('doctor')}</Link>
      </p>
    </Section>
  );
}
