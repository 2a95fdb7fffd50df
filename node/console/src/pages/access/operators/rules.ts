// What the cluster asks of operators (`node/services/auth/src/operators`), to say it while one types.
import type { Operator, Role } from '@/api/types';

export const ROLES = ['owner', 'developer', 'viewer', 'editor'] as const;
export type RoleName = (typeof ROLES)[number];

export const NAME_CHARS_MAX = 32;
export const PASSWORD_CHARS_MIN = 10;
export const PASSWORD_BYTES_MAX = 256;
/** Roles of one operator. */
export const GRANTS_MAX = 64;

/** Whether an operator may have this name; upper and lower case are the same. */
export function isOperatorName(name: string): boolean {
  return /^[a-z0-9][a-z0-9._-]*$/i.test(name) && name.length <= NAME_CHARS_MAX;
}

export function isOperatorPassword(password: string): boolean {
  return [...password].length >= PASSWORD_CHARS_MIN && new TextEncoder().encode(password).length <= PASSWORD_BYTES_MAX;
}

export const isOwner = (roles: readonly Role[]): boolean => roles.some(({ role }) => role === 'owner');

/** Whether nobody else could change operators any more without this one. */
export function isLastOwner(name: string, operators: readonly Operator[]): boolean {
  const owners = operators.filter(({ roles }) => isOwner(roles));
  return owners.length === 1 && owners[0]?.name === name;
}

/** Roles as the cluster keeps them: each once, an owner for the whole cluster and nothing besides. */
export function tidy(roles: readonly Role[]): Role[] {
  if (isOwner(roles)) return [{ role: 'owner', env: '' }];
  return [...new Map(roles.map((role) => [`${role.role}@${role.env}`, role])).values()];
}
