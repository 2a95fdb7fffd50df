import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Note } from '@/ui/notes';
import { Text } from '@/ui/Text';

const CHECKS = ['openid_function_open', 'code_sender_open'] as const;

/** Warns of the functions of `env` that are open to callers that they were not written for. */
export function OpenFunctions({ env }: { env: string }) {
  const { t } = useTranslation('doctor');
  const { data } = useCall('Doctor/Diagnose', {});
  const findings = data?.findings.filter((finding) => finding.env === env) ?? [];
  return CHECKS.flatMap((check) =>
    findings
      .filter((finding) => finding.check === check)
      .map(({ subject }) => (
        <Note key={`${check} ${subject}`} tone="warn">
          <Text>{t(`checks.${check}.problem`, { subject })}</Text>
          <br />
          {t(`checks.${check}.fix`)}
        </Note>
      )),
  );
}
