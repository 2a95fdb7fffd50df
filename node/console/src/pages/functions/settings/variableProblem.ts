/** Names that the cluster sets itself, as in `node/services/functions/src/config.rs`. */
const RESERVED_PREFIXES = ['TENCENTCLOUD_', 'SCF_', '_SCF_', 'YUNBASE_'];
const RESERVED_NAMES = [
  'LOGINTYPE',
  'TCB_CONTEXT_CNFG',
  'TCB_CONTEXT_KEYS',
  'TCB_CUSTOM_USER_ID',
  'TCB_ENV',
  'TCB_ISANONYMOUS_USER',
  'TCB_SEQID',
  'TCB_SOURCE',
  'TCB_SOURCE_IP',
  'TCB_UUID',
  'WX_CLIENTIP',
  'WX_CLIENTIPV6',
  'WX_CONTEXT_KEYS',
  'WX_OPENID',
  'WX_UNIONID',
];

/** What is wrong with the name of a new variable. The answers are keys of the catalogue, below `variables.problems`. */
export function variableProblem(name: string, taken: readonly string[]): 'form' | 'reserved' | 'taken' | undefined {
  if (!/^[A-Za-z_]\w*$/.test(name)) return 'form';
  if (RESERVED_NAMES.includes(name) || RESERVED_PREFIXES.some((prefix) => name.startsWith(prefix))) return 'reserved';
  return taken.includes(name) ? 'taken' : undefined;
}
