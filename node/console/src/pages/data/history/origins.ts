// Who wrote, as the history names it: a kind such as `ttl`, or a kind and a name such as `function:pay`.

const NAMED_KINDS = ['operator', 'function', 'user', 'key'] as const;
export const KINDS = [...NAMED_KINDS, 'undo', 'ttl', 'erasure', 'system'] as const;

export const hasNames = (kind: string): boolean => NAMED_KINDS.some((named) => named === kind);

/** A name can contain colons. */
export function splitOrigin(origin: string): { kind: string; name: string } {
  const [kind = '', ...rest] = origin.split(':');
  return { kind, name: rest.join(':') };
}

export const joinOrigin = (kind: string, name: string): string => (name ? `${kind}:${name}` : kind);
