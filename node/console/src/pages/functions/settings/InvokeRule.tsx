import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { usePolicy } from '@/api/policy';
import type { FunctionInfo } from '@/api/types';
import { Link } from '@/app/Link';
import { Section } from '@/app/Page';
import { readCallers } from '@/pages/policy/callers';
import { CALLERS_PREFIX, invokeRule, settingOf } from '@/pages/policy/settings';
import { useSettingWords } from '@/pages/policy/words';
import { Facts } from '@/ui/Facts';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Text } from '@/ui/Text';

/** The rule of the policy that decides which clients may call the function. */
export function InvokeRule({ env, info }: { env: string; info: FunctionInfo }) {
  const { t } = useTranslation('policy');
  const { t: tFunctions } = useTranslation('functions');
  const words = useSettingWords();
  const { data, error, refetch } = usePolicy(env);
  const { timers = [], changes = [], httpPaths = [] } = info.version?.config ?? {};
  const isClosed = Boolean(useCall('Workers/ListSharing', { env, name: info.name }, { staleMs: 0 }).data?.functions[0]?.closedAs);
  const rule = data && invokeRule(data, info.name, isClosed || timers.length + changes.length > 0);
  const list = data && settingOf(data, CALLERS_PREFIX + info.name);
  const lacksUsers = list !== undefined && readCallers(list.value).users === 'none';
  return (
    <Section title={t('function.title')} actions={<Link to={['policy']}>{t('function.change')}</Link>}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={2} />}
      {lacksUsers && <p>{t('function.lacksUsers')}</p>}
      {rule && !lacksUsers && (
        <Facts
          facts={[
            { label: t('rule.label'), value: <Text code>{rule.value}</Text> },
            { label: t('function.source'), value: words(rule.name).title },
            { label: tFunctions('sharing.reason'), value: isClosed && tFunctions('closedAsHandler') },
            { label: t('function.http'), value: httpPaths.length > 0 && rule.value !== 'true' && t('function.httpClosed') },
          ]}
        />
      )}
    </Section>
  );
}
