import { Plus } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { usePolicy } from '@/api/policy';
import type { Policy } from '@/api/types';
import { useAccess } from '@/app/access';
import { Page, Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { text, useUrlState } from '@/app/urlState';
import { Button } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { OpenFunctions } from '../doctor/OpenFunctions';
import { CallersForm } from './CallersForm';
import { NO_CALLERS } from './callers';
import { Presets } from './Presets';
import styles from './policy.module.css';
import { SettingRow } from './SettingRow';
import { CALLERS_PREFIX, COMPATIBILITY, FUNCTION_NAME, GROUPS, type Group, groupOf, settingOf } from './settings';
import { RuleForm } from './ValueForms';

/** `callers` is the function whose list is being edited. */
const VIEW = { callers: text() };

/** Who may sign in and call functions, and the quotas. */
export default function PolicyPage() {
  const { t } = useTranslation('policy');
  const { env } = usePlace();
  const { data, error, refetch } = usePolicy(env);
  return (
    <Page title={t('title')} actions={<CopyAs of={{ method: 'Policies/GetPolicy', request: { env } }} />}>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton lines={8} />}
      {data && <Content key={env} env={env} policy={data} />}
    </Page>
  );
}

function Content({ env, policy }: { env: string; policy: Policy }) {
  const { t } = useTranslation('policy');
  const refusal = useAccess().whyNot('rules.change');
  const [view, setView] = useUrlState(VIEW);
  const [adding, setAdding] = useState<Group>();
  const addTo = (group: Group) =>
    (group === 'invoke' || group === 'callers') && (
      <Button small icon={Plus} whyNot={refusal} onPress={() => setAdding(group)}>
        {t(group === 'invoke' ? 'rule.add' : 'callers.add')}
      </Button>
    );
  const names = policy.settings.map(({ name }) => name);
  const linked = CALLERS_PREFIX + view.callers;
  const isCutOff = settingOf(policy, 'triggers')?.value === 'true' && settingOf(policy, 'outside_calls')?.value !== 'true';
  return (
    <>
      {refusal && <Note>{refusal}</Note>}
      <OpenFunctions env={env} />
      <Presets env={env} policy={policy} refusal={refusal} />
      {GROUPS.map((group) => {
        const settings = policy.settings.filter(({ name }) => name !== COMPATIBILITY && groupOf(name) === group);
        if (group !== 'callers' && !settings.length) return null;
        return (
          <Section key={group} title={t(`groups.${group}.title`)} actions={addTo(group)}>
            <p className={styles.hint}>{t(`groups.${group}.text`)}</p>
            {group === 'triggers' && isCutOff && <Note tone="warn">{t('cutOff')}</Note>}
            <ul className={styles.rows}>
              {!settings.length && <li className={styles.hint}>{t('callers.empty')}</li>}
              {settings.map((setting) => (
                <SettingRow key={setting.name} env={env} setting={setting} refusal={refusal} />
              ))}
            </ul>
          </Section>
        );
      })}
      {adding === 'invoke' && <RuleForm env={env} taken={names} onClose={() => setAdding(undefined)} />}
      {adding === 'callers' && <CallersForm env={env} taken={names} onClose={() => setAdding(undefined)} />}
      {FUNCTION_NAME.test(view.callers) && !refusal && (
        <CallersForm
          key={linked}
          env={env}
          setting={settingOf(policy, linked) ?? { name: linked, value: NO_CALLERS }}
          onClose={() => setView({ callers: '' })}
        />
      )}
    </>
  );
}
