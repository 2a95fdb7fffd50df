// Finds the function's own files in a Node.js stack or a Python traceback.
import type { FunctionLogEntry } from '@/api/types';

/** Where a sandbox mounts the function. Without a sandbox, paths keep the node's own folder. */
const PACKAGE = '/var/user/';
const NODE_FRAME = /^\s+at (?:[^(]*\(|async )?(?:file:\/\/)?(\/.+?):(\d+):\d+\)?(?: \{)?$/;
const PYTHON_FRAME = /^\s+File "(\/.+?)", line (\d+)/;
const DEPENDENCY = /\/(node_modules|site-packages|lib\/python[\d.]*)\//;

export interface Frame {
  file: string;
  line: number;
}

/** The place that one line of a stack names, unless it is in a dependency. */
export function frameOf(text: string): Frame | undefined {
  const [, path, line] = NODE_FRAME.exec(text) ?? PYTHON_FRAME.exec(text) ?? [];
  if (!path || DEPENDENCY.test(path)) return undefined;
  return { file: path.startsWith(PACKAGE) ? path.slice(PACKAGE.length) : path, line: Number(line) };
}

/** The innermost frame in the function's own code. The stack of a call that threw is its last line of output. */
export function thrownAt({ outcome, lines, message }: FunctionLogEntry): Frame | undefined {
  const last = lines.at(-1);
  // Errors that the function only printed, before a timeout for example, do not repeat the message of the call.
  if (outcome === 'ok' || last?.level !== 'error' || !repeats(last.text, message)) return undefined;
  const rows = last.text.split('\n');
  if (rows[0]?.startsWith('Traceback')) rows.reverse();
  return rows.map(frameOf).find(Boolean);
}

const repeats = (stack: string, message: string) => stack.includes(message.split('\n')[0]?.split(': ').at(-1) ?? '');

/** The file that a frame names. An absolute path matches the longest of the paths that it ends with. */
export function fileOf<F extends { path: string }>(files: readonly F[], named: string): F | undefined {
  if (!named.startsWith('/')) return files.find(({ path }) => path === named);
  return files.filter(({ path }) => named.endsWith(`/${path}`)).sort((a, b) => b.path.length - a.path.length)[0];
}
