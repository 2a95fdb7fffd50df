import { useTranslation } from 'react-i18next';
import { useChange } from '@/api/hooks';
import { type PolicyChange, updatePolicy, usePolicyChange } from '@/api/policy';
import type { Policy } from '@/api/types';
import { notify } from '@/app/notify';
import { Section } from '@/app/Page';
import { Badge } from '@/ui/Badge';
import { Button } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { ErrorNote, Note } from '@/ui/notes';
import { Changes } from './Changes';
import styles from './policy.module.css';
import { COMPATIBILITY, NO_RELEASE, RELEASES, type Release, settingOf } from './settings';
import { SettingValue } from './words';

const changeTo = (value: Release): PolicyChange =>
  value === NO_RELEASE ? { unset: [COMPATIBILITY] } : { set: [{ name: COMPATIBILITY, value }] };

/** The values of `compatibility`. Choosing one first shows what it would change, or why the cluster refuses it. */
export function Compatibility({ env, policy, refusal }: { env: string; policy: Policy; refusal: string | undefined }) {
  const { t } = useTranslation('policy');
  const change = usePolicyChange(env, { quiet: true });
  const preview = useChange(
    async (release: Release) => ({ before: policy, after: await updatePolicy(env, { ...changeTo(release), dryRun: true }) }),
    { quiet: true },
  );
  const current = settingOf(policy, COMPATIBILITY)?.value;
  // A node of an earlier release lacks the setting.
  if (current === undefined) return null;
  const chosen = preview.isPending ? undefined : preview.variables;
  const textOf = (release: Release) => t(`release.texts.${release.replace('.', '_') as 'none'}`);
  return (
    <Section title={t('settings.compatibility.title')}>
      <p className={styles.hint}>{t('settings.compatibility.text')}</p>
      <ul className={styles.rows}>
        {RELEASES.map((release) => (
          <li key={release}>
            <div className={styles.about}>
              <strong>
                <SettingValue kind="release" value={release} />
              </strong>{' '}
              <code>{`${COMPATIBILITY}=${release}`}</code>
              <p className={styles.hint}>{textOf(release)}</p>
            </div>
            {release === current ? (
              <Badge tone="accent">{t('preset.current')}</Badge>
            ) : (
              <Button
                small
                whyNot={refusal}
                isPending={preview.isPending && preview.variables === release}
                onPress={() => preview.mutate(release)}
              >
                {t('release.choose')}
              </Button>
            )}
          </li>
        ))}
      </ul>
      {chosen && (
        <FormDialog
          width="medium"
          title={t('release.question', { release: chosen })}
          action={t('release.apply')}
          whyNot={preview.error ? t('release.refused') : undefined}
          onClose={preview.reset}
          onSubmit={() => change.mutateAsync(changeTo(chosen)).then(() => notify(t('release.done', { release: chosen })))}
        >
          <p>{textOf(chosen)}</p>
          {preview.data ? (
            <>
              <p>{t('preset.effect')}</p>
              <Changes {...preview.data} />
              <Note>{t('release.project')}</Note>
            </>
          ) : (
            <>
              <ErrorNote error={preview.error} />
              <p>{t('release.refused')}</p>
            </>
          )}
        </FormDialog>
      )}
    </Section>
  );
}
