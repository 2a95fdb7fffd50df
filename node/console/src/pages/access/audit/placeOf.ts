import type { AuditEntry } from '@/api/types';
import type { Target } from '@/app/place';

const USER_ID = /^[0-9a-f]{32}$/;

/** Where the console shows what an entry is about; undefined where it has no place of its own, or is gone. */
export function placeOf({ action, target }: Pick<AuditEntry, 'action' | 'target'>): Target | undefined {
  const [kind, act] = action.split('.');
  if (!target || act === 'delete' || act === 'drop' || act === 'remove' || act === 'purge') return undefined;
  switch (kind) {
    case 'user':
      return USER_ID.test(target) ? ['users', target] : undefined;
    case 'form':
      return act === 'set' ? ['data', target, 'form'] : undefined;
    case 'operator':
      if (act === 'wechat_set') return ['access', 'wechat'];
      return act === 'refused' ? undefined : ['access', 'operators', target];
    case 'collection':
    case 'rules':
    case 'data':
      return act === 'rename' ? undefined : ['data', target];
    case 'function':
      // Several that were deployed together stand with commas between them.
      return target.includes(',') ? undefined : ['functions', target];
    case 'backup':
      return ['backups'];
    case 'alert':
      return ['alerts'];
    case 'key':
      return ['access', 'keys'];
    case 'policy':
      return ['policy'];
    case 'site':
      return ['site'];
    default:
      return undefined;
  }
}
