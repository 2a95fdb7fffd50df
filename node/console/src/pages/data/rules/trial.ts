// A request that nobody has made, to see what rules say of it.
import type { EndUser, TryRulesRequest } from '@/api/types';
import { JsonError } from '@/values/json';
import { fromText } from '@/values/parse';
import { toText } from '@/values/text';
import { at, encodeDocument, type ObjectValue, replaceAt, type Value } from '@/values/value';
import { type Access, writeAccess } from './access';

export const ACTIONS = ['read', 'create', 'update', 'delete'] as const;
export type Action = (typeof ACTIONS)[number];

/** How somebody has signed in; `NOBODY` has not. */
export const LOGINS = ['USERNAME', 'WECHAT', 'ANONYMOUS', 'EMAIL', 'PHONE', 'CUSTOM', 'NOBODY'] as const;
export type Login = (typeof LOGINS)[number];

/** The way in which most of these users have signed up; WeChat if there are none. */
export function usualLogin(users: readonly Pick<EndUser, 'createdFrom'>[]): Login {
  const count = (login: Login) => users.filter(({ createdFrom }) => createdFrom === login).length;
  return LOGINS.reduce<Login>((usual, login) => (count(login) > count(usual) ? login : usual), 'WECHAT');
}

export interface Trial {
  action: Action;
  login: Login;
  uid: string;
  /** Empty = the same as the uid. */
  openid: string;
  /** Texts of documents. */
  before: string;
  after: string;
}

export const needsBefore = (action: Action): boolean => action !== 'create';
export const needsAfter = (action: Action): boolean => action === 'create' || action === 'update';

function documentOf(text: string): ObjectValue | undefined {
  try {
    const value = fromText(text);
    return value.type === 'object' ? value : undefined;
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/** The request for `Rules/Try`; undefined when a document cannot be read. */
export function trialOf(env: string, collection: string, access: Access, trial: Trial): TryRulesRequest | undefined {
  const { action, login, uid, openid } = trial;
  const before = needsBefore(action) ? documentOf(trial.before) : undefined;
  const after = needsAfter(action) ? documentOf(trial.after) : undefined;
  if ((needsBefore(action) && !before) || (needsAfter(action) && !after)) return undefined;
  return {
    env,
    collection,
    access: writeAccess(access),
    action,
    user: login === 'NOBODY' ? {} : { uid, openid, loginType: login },
    ...(before ? { before: encodeDocument(before) } : {}),
    ...(after ? { after: encodeDocument(action === 'create' ? owned(after, openid || uid) : after) } : {}),
  };
}

/** A new document belongs to its author: the server says so before it asks the rules. */
function owned(document: Value, openid: string): Value {
  return at(document, '_openid') ? document : replaceAt(document, ['_openid'], { type: 'string', text: openid });
}

/** A document of the collection as somebody would add it: without what the server sets. */
export function asNew(document: Value): string {
  return toText(['_id', '_openid'].reduce((rest, name) => replaceAt(rest, [name], undefined), document));
}
