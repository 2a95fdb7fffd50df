import { useTranslation } from 'react-i18next';
import type { EndUser } from '@/api/types';
import { Badge } from '@/ui/Badge';
import { Facts } from '@/ui/Facts';
import { DateTime } from '@/ui/figures';
import { Text } from '@/ui/Text';
import { OriginName } from '../columns';
import { signedUpByCode } from '../rules';
import { useLastVisit } from '../useLastVisit';

const code = (text: string) => text && <Text code>{text}</Text>;

/** Who it is. */
export function UserFacts({ user }: { user: EndUser }) {
  const { t } = useTranslation('users');
  const visitMs = useLastVisit(user.uid);
  // Documents know WeChat users by their openid, all others by their id.
  const owner = user.openid || user.uid;
  return (
    <Facts
      facts={[
        { label: t('state'), value: user.disabled && <Badge tone="danger">{t('disabled')}</Badge> },
        { label: t('name'), value: user.name && <Text>{user.name}</Text> },
        { label: t('uid'), value: code(user.uid), copy: user.uid },
        { label: t('owner'), value: code(owner), copy: owner },
        { label: t('from.label'), value: <OriginName from={user.createdFrom} /> },
        { label: t('made.label'), value: <DateTime ms={user.createdAtMs} /> },
        { label: t('lastVisit'), value: visitMs === 0 ? t('noVisit') : visitMs && <DateTime ms={visitMs} /> },
        { label: t('changed'), value: user.updatedAtMs > user.createdAtMs && <DateTime ms={user.updatedAtMs} /> },
      ]}
    />
  );
}

/** What the user signs in with. */
export function Identities({ user }: { user: EndUser }) {
  const { t } = useTranslation('users');
  const { username, customId, openid, unionid, hasPassword } = user;
  if (!username && !customId && !openid && !unionid) return <p>{t(signedUpByCode(user) ? 'onlyContact' : 'onlyDevice')}</p>;
  return (
    <Facts
      facts={[
        {
          label: t('username'),
          value: username && (
            <>
              {code(username)} {!hasPassword && <Badge tone="warn">{t('noPassword')}</Badge>}
            </>
          ),
          copy: username,
        },
        { label: t('customId'), value: code(customId), copy: customId },
        { label: t('openid'), value: code(openid), copy: openid },
        { label: t('unionid'), value: code(unionid), copy: unionid },
      ]}
    />
  );
}
