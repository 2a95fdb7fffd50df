import { Plus } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { usePolicy } from '@/api/policy';
import type { Policy } from '@/api/types';
import { useAccess } from '@/app/access';
import { Page, Section } from '@/app/Page';
import { usePlace } from '@/app/place';
import { Button } from '@/ui/Button';
import { CopyAs } from '@/ui/Copy';
import { ErrorNote, Note } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { OpenFunctions } from '../doctor/OpenFunctions';
import { Presets } from './Presets';
import styles from './policy.module.css';
import { SettingRow } from './SettingRow';
import { GROUPS, groupOf } from './settings';
import { RuleForm } from './ValueForms';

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
  const [isAdding, setAdding] = useState(false);
  const add = (
    <Button small icon={Plus} whyNot={refusal} onPress={() => setAdding(true)}>
      {t('rule.add')}
    </Button>
  );
  return (
    <>
      {refusal && <Note>{refusal}</Note>}
      <OpenFunctions env={env} />
      <Presets env={env} policy={policy} refusal={refusal} />
      {GROUPS.map((group) => {
        const settings = policy.settings.filter(({ name }) => groupOf(name) === group);
        if (!settings.length) return null;
        return (
          <Section key={group} title={t(`groups.${group}.title`)} actions={group === 'invoke' && add}>
            <p className={styles.hint}>{t(`groups.${group}.text`)}</p>
            <ul className={styles.rows}>
              {settings.map((setting) => (
                <SettingRow key={setting.name} env={env} setting={setting} refusal={refusal} />
              ))}
            </ul>
          </Section>
        );
      })}
      {isAdding && <RuleForm env={env} taken={policy.settings.map(({ name }) => name)} onClose={() => setAdding(false)} />}
    </>
  );
}
