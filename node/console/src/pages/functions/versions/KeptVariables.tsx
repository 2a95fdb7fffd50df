import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { ErrorNote, Note } from '@/ui/notes';
import { Text } from '@/ui/Text';

/** The variables that had other values when version `number` was last live. A rollback does not change them. */
export function KeptVariables({ env, name, number }: { env: string; name: string; number: number }) {
  const { t } = useTranslation('functions');
  const { data, error } = useCall('FunctionRollbacks/PlanFunctionRollback', { env, name, number }, { staleMs: 0 });
  if (error) return <ErrorNote error={error} />;
  if (data?.variablesUnknown) return <Note>{t('versions.variablesUnknown', { number })}</Note>;
  if (!data?.keptVariables.length) return null;
  return (
    <Note tone="warn">
      {t('versions.variablesKept', { number })}
      <div>
        <Text>{data.keptVariables.map((variable) => variable.name).join(', ')}</Text>
      </div>
    </Note>
  );
}
