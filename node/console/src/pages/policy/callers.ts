// The list of a function's callers, as `node/common/base/src/policy/callers.rs` stores it.
const WECHAT = '@wechat';
const USERS = '@users';
const USERS_ANY_EVENT = '@users:any-event';
export const NO_CALLERS = '@none';

export interface Callers {
  wechat: boolean;
  users: 'none' | 'ordinary' | 'anyEvent';
  functions: string[];
}

export function readCallers(value: string): Callers {
  const entries = value.split(',');
  return {
    wechat: entries.includes(WECHAT),
    users: entries.includes(USERS_ANY_EVENT) ? 'anyEvent' : entries.includes(USERS) ? 'ordinary' : 'none',
    functions: entries.filter((entry) => ![WECHAT, USERS, USERS_ANY_EVENT, NO_CALLERS].includes(entry)),
  };
}

export function writeCallers({ wechat, users, functions }: Callers): string {
  const entries = [users === 'ordinary' && USERS, users === 'anyEvent' && USERS_ANY_EVENT, wechat && WECHAT, ...functions];
  return entries.filter(Boolean).join(',') || NO_CALLERS;
}
