import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { useAccess } from '@/app/access';
import { ComboBox } from '@/ui/ComboBox';

/** Users that are offered; any other one can be typed. */
const USERS_MAX = 200;

export interface UserPickerProps {
  env: string;
  /** An id, openid, user name or address; empty for no user. */
  value: string;
  onChange: (user: string) => void;
}

/** Chooses the end user as whom a function or a script runs. */
export function UserPicker({ env, value, onChange }: UserPickerProps) {
  const { t } = useTranslation('script');
  const refusal = useAccess().whyNot('user.change');
  const { data } = useCall('Auth/ListUsers', refusal ? undefined : { env, limit: USERS_MAX });
  const suggestions = (data?.users ?? [])
    .filter(({ disabled }) => !disabled)
    .map(({ uid, username, openid, name, createdFrom }) => ({
      id: uid,
      label: username || openid || uid,
      detail: name || createdFrom,
    }));
  return (
    <ComboBox
      code
      label={t('asUser')}
      placeholder={refusal ?? t('asUserHint')}
      isDisabled={refusal !== undefined}
      value={value}
      onChange={onChange}
      suggestions={suggestions}
    />
  );
}
