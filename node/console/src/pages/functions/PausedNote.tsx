import { useTranslation } from 'react-i18next';
import { useIsEnabled } from '@/api/policy';
import { Link } from '@/app/Link';
import { Note } from '@/ui/notes';

/** Shown while the policy switch `triggers` is off. */
export function PausedNote({ env }: { env: string }) {
  const { t } = useTranslation('policy');
  if (useIsEnabled(env, 'triggers') !== false) return null;
  return (
    <Note tone="warn" actions={<Link to={['policy']}>{t('function.change')}</Link>}>
      {t('function.paused')}
    </Note>
  );
}
