import { useTranslation } from 'react-i18next';
import { type Action, isOfCluster, permits, rolesFor } from '@/api/access';
import { useSession } from '@/api/session';
import { usePlace } from './place';

export interface Access {
  /** Whether the operator has a role for the whole cluster. `can('cluster.view')` also accepts a role in one environment. */
  hasClusterRole: boolean;
  /** Whether the operator may do it, in the present environment unless another one is named. */
  can: (action: Action, env?: string) => boolean;
  /** Undefined when the operator may do it; else why not, for `whyNot` of buttons and menus. */
  whyNot: (action: Action, env?: string) => string | undefined;
}

/** What the operator who is signed in may do. */
export function useAccess(): Access {
  const { t } = useTranslation('shell');
  const roles = useSession()?.roles ?? [];
  const { env: here } = usePlace();
  const can = (action: Action, env = here) => permits(roles, action, env);
  return {
    hasClusterRole: roles.some(({ env }) => !env),
    can,
    whyNot: (action, env = here) => {
      if (can(action, env)) return undefined;
      const needed = rolesFor(action).map((role) => t(`roles.${role as 'owner'}`));
      const words = { action: t(`actions.${action}`), roles: needed.join(t('or')), env };
      const hasRoleElsewhere = roles.some(({ role }) => rolesFor(action).includes(role));
      if (!hasRoleElsewhere) return t('whyNot', words);
      return t(env && !isOfCluster(action) ? 'whyNotHere' : 'whyNotOnCluster', words);
    },
  };
}
