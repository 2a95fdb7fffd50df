import { Zap } from 'lucide-react';
import { useTranslation } from 'react-i18next';
import type { CallText } from '@/api/copyAs';
import { isError } from '@/api/error';
import type { DescribeFunctionResponse, FunctionInfo } from '@/api/types';
import { useAccess } from '@/app/access';
import { Page } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Tabs } from '@/ui/Tabs';
import { CodeTab } from './code/CodeTab';
import { changesOf } from './code/draft';
import { useDraft } from './code/drafts';
import { DeadLettersNote } from './DeadLetters';
import { useFunction } from './deploy';
import styles from './FunctionPage.module.css';
import { LogsTab } from './logs/LogsTab';
import { PausedNote } from './PausedNote';
import { SettingsTab } from './settings/SettingsTab';
import { TestTab } from './test/TestTab';
import { TriggersTab } from './triggers/TriggersTab';
import { VersionsTab } from './versions/VersionsTab';

const TABS = ['code', 'test', 'logs', 'triggers', 'versions', 'settings'] as const;
type Tab = (typeof TABS)[number];

/** Tabs that fill the window and scroll inside of themselves; the others scroll with the page. Code, events and logs may also hold what documents do. */
const FILLING: ReadonlySet<Tab> = new Set<Tab>(['code', 'test', 'logs']);

/** Everything about one function. */
export function FunctionPage({ name }: { name: string }) {
  const { t } = useTranslation('functions');
  const { env, rest } = usePlace();
  const { can } = useAccess();
  const { data, error, refetch } = useFunction(env, name);
  const draft = useDraft(env, name);
  const tab = TABS.find((id) => id === rest[1]) ?? (can('data.read') ? 'code' : 'triggers');
  const trail = [{ label: t('title'), to: ['functions'] as const }];
  const info = isError(error, 'FUNCTION_NOT_FOUND') ? undefined : data?.function;

  if (!data || !info) {
    return (
      <Page fills title={name} trail={trail}>
        {isError(error, 'FUNCTION_NOT_FOUND') ? (
          <EmptyState
            icon={Zap}
            title={t('missing')}
            actions={<Button onPress={() => go(['functions'])}>{t('toList')}</Button>}
          />
        ) : error ? (
          <ErrorNote error={error} onRetry={refetch} />
        ) : (
          <Skeleton lines={6} />
        )}
      </Page>
    );
  }
  const { timers = [], changes = [], httpPaths = [] } = info.version?.config ?? {};
  const counts: Partial<Record<Tab, number>> = {
    code: draft && changesOf(draft).length,
    triggers: timers.length + changes.length + httpPaths.length || undefined,
    versions: data.versions.length,
  };
  const copied = copyOf(tab, env, info);
  const fills = FILLING.has(tab);
  return (
    <Page fills title={name} trail={trail} actions={copied && <CopyAs of={copied} />}>
      <PausedNote env={env} />
      <DeadLettersNote env={env} name={name} />
      <Tabs
        fills={fills}
        label={t('tabsLabel')}
        tabs={TABS.map((id) => ({ id, label: t(`tabs.${id}`), count: counts[id] }))}
        selected={tab}
        onChange={(id) => go(['functions', name, id])}
      >
        <div className={fills ? styles.fill : styles.stack}>
          <Content tab={tab} env={env} info={info} versions={data.versions} />
        </div>
      </Tabs>
    </Page>
  );
}

interface ContentProps {
  tab: Tab;
  env: string;
  info: FunctionInfo;
  versions: DescribeFunctionResponse['versions'];
}

function Content({ tab, env, info, versions }: ContentProps) {
  const { t } = useTranslation('shell');
  const reason = useAccess().whyNot('data.read');
  if (reason && FILLING.has(tab)) return <EmptyState title={t('closed')}>{reason}</EmptyState>;
  switch (tab) {
    case 'code':
      return <CodeTab env={env} info={info} />;
    case 'test':
      return <TestTab env={env} info={info} versions={versions} />;
    case 'logs':
      return <LogsTab env={env} name={info.name} />;
    case 'triggers':
      return <TriggersTab env={env} info={info} />;
    case 'versions':
      return <VersionsTab env={env} info={info} versions={versions} />;
    case 'settings':
      return <SettingsTab env={env} info={info} versions={versions.length} />;
  }
}

/** What a tab shows, as a call of the API. Some have a button of their own, which knows what was typed there. */
function copyOf(tab: Tab, env: string, { name, version }: FunctionInfo): CallText | undefined {
  if (tab === 'test' || tab === 'logs') return undefined;
  if (tab === 'code') return { method: 'Functions/Source', request: { env, name, number: version?.number } };
  return { method: 'Functions/Describe', request: { env, name } };
}
