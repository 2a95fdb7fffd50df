// What each role may do. The same table as `node/common/base/src/roles.rs`, which a test compares it with; the cluster
// decides, this only tells people beforehand.
import type { Role } from './types';

const EVERYBODY = ['owner', 'developer', 'viewer'];
const BUILDERS = ['owner', 'developer'];
const OWNERS = ['owner'];

const ROLES = {
  'cluster.view': EVERYBODY,
  'cluster.change': OWNERS,
  'environment.change': OWNERS,
  'key.view': BUILDERS,
  'key.change': OWNERS,
  'operator.view': OWNERS,
  'operator.change': OWNERS,
  'cluster.audit': OWNERS,
  'audit.view': EVERYBODY,
  'schema.view': EVERYBODY,
  'schema.change': BUILDERS,
  'rules.change': BUILDERS,
  'function.change': BUILDERS,
  'function.read': BUILDERS,
  'data.read': BUILDERS,
  'data.write': BUILDERS,
  'user.view': BUILDERS,
  'user.change': BUILDERS,
  'login.change': BUILDERS,
} as const satisfies Record<string, readonly string[]>;

/** Something that an operator may or may not do. */
export type Action = keyof typeof ROLES;

/** Actions that concern the cluster as a whole; all others happen in an environment. */
const OF_CLUSTER: ReadonlySet<Action> = new Set<Action>([
  'cluster.change',
  'environment.change',
  'key.change',
  'operator.view',
  'operator.change',
  'cluster.audit',
]);

/** All of them, in the order of the cluster's table. */
export const ACTIONS = Object.keys(ROLES) as readonly Action[];

/** Whether it concerns the cluster as a whole, so that a role for one environment does not do. */
export function isOfCluster(action: Action): boolean {
  return OF_CLUSTER.has(action);
}

/** The roles that may do it. */
export function rolesFor(action: Action): readonly string[] {
  return ROLES[action];
}

/** Whether one of `roles` lets its holder do `action`, in `env` unless it is about the whole cluster. */
export function permits(roles: readonly Role[], action: Action, env: string): boolean {
  return roles.some(({ role, env: own }) => {
    const holds = !own || action === 'cluster.view' || (!OF_CLUSTER.has(action) && own === env);
    return holds && rolesFor(action).includes(role);
  });
}

/** An editor has no permissions, and uses only the forms that name them. */
export const isEditor = (roles: readonly Role[]): boolean => roles.some(({ role }) => role === 'editor');
