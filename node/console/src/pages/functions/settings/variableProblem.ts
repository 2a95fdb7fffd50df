/** Beginnings of the names that the cluster sets itself: as `node/faas/src/config.rs` has them. */
const RESERVED = ['TENCENTCLOUD_', 'TCB_', 'WX_', 'SCF_', '_SCF_', 'YUNBASE_', 'LOGINTYPE'];

/** What is wrong with the name of a new variable. The answers are keys of the catalogue, below `variables.problems`. */
export function variableProblem(name: string, taken: readonly string[]): 'form' | 'reserved' | 'taken' | undefined {
  if (!/^[A-Za-z_]\w*$/.test(name)) return 'form';
  if (RESERVED.some((prefix) => name.startsWith(prefix))) return 'reserved';
  return taken.includes(name) ? 'taken' : undefined;
}
