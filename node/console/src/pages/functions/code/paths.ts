// What a file of a function may be called: the rules of `node/workers/src/package/names.rs`, told while one types.

/** Bytes of a path. */
const PATH_BYTES_MAX = 1024;

/** Why a path cannot be given. The names are keys of the catalogue, below `paths`. */
export type PathProblem = 'empty' | 'form' | 'long' | 'modules' | 'taken' | 'folder' | 'inFile';

/** What is wrong with the path of a new file beside `others`. */
export function pathProblem(path: string, others: readonly string[]): PathProblem | undefined {
  const names = path.split('/');
  if (!path.trim()) return 'empty';
  if (names.some((name) => !name || name === '.' || name === '..') || /[\\\p{Cc}]/u.test(path)) return 'form';
  if (new TextEncoder().encode(path).length > PATH_BYTES_MAX) return 'long';
  // Only npm writes there, and its files are not shown.
  if (names.includes('node_modules')) return 'modules';
  // Some disks do not tell cases apart.
  const own = path.toLowerCase();
  for (const other of others.map((one) => one.toLowerCase())) {
    if (other === own) return 'taken';
    if (other.startsWith(`${own}/`)) return 'folder';
    if (own.startsWith(`${other}/`)) return 'inFile';
  }
  return undefined;
}

/** The language of the editor for a file. */
export function languageOf(path: string): 'javascript' | 'typescript' | 'json' | 'text' {
  const ending = /\.(\w+)$/.exec(path)?.[1]?.toLowerCase() ?? '';
  if (['js', 'cjs', 'mjs', 'jsx'].includes(ending)) return 'javascript';
  if (['ts', 'cts', 'mts', 'tsx'].includes(ending)) return 'typescript';
  return ending === 'json' ? 'json' : 'text';
}

export interface TreeRow {
  path: string;
  name: string;
  isFolder: boolean;
  depth: number;
}

/** Files and folders in the order of a tree: folders first. `isOpen` says which folders show what is in them. */
export function treeRows(paths: readonly string[], isOpen: (folder: string) => boolean): TreeRow[] {
  const rows: TreeRow[] = [];
  const collator = new Intl.Collator('en', { numeric: true });
  const add = (inside: readonly string[], folder: string, depth: number) => {
    const start = folder ? folder.length + 1 : 0;
    const folders = new Map<string, string[]>();
    const files: string[] = [];
    for (const path of inside) {
      const end = path.indexOf('/', start);
      if (end < 0) {
        files.push(path);
        continue;
      }
      const below = folders.get(path.slice(0, end)) ?? [];
      below.push(path);
      folders.set(path.slice(0, end), below);
    }
    for (const [path, below] of [...folders].sort(([a], [b]) => collator.compare(a, b))) {
      rows.push({ path, name: path.slice(start), isFolder: true, depth });
      if (isOpen(path)) add(below, path, depth + 1);
    }
    for (const path of files.sort(collator.compare)) rows.push({ path, name: path.slice(start), isFolder: false, depth });
  };
  add(paths, '', 0);
  return rows;
}
