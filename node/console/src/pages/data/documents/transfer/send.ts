// Requests to the two endpoints that convert between files and documents. They change nothing, so any node may repeat them.
import { withToken } from '@/api/call';
import { errorOfAnswer, isError, unreachable } from '@/api/error';
import { nodes } from '@/api/nodes';
import { type Problem, Refusal } from './problem';

/** The node's limit on a request body. A browser cannot read the node's refusal while it is still uploading. */
const BODY_MIB_MAX = 256;

/** Problems of one node, which another may not have. */
const OF_ONE_NODE: ReadonlySet<string> = new Set(['transfer_busy', 'transfer_disk_full']);

/** Throws if a node would refuse a body of this size. */
export function checkSize(bytes: number): void {
  if (bytes <= BODY_MIB_MAX * 2 ** 20) return;
  throw new Refusal({
    code: 'transfer_too_large',
    parameters: { limit_mib: BODY_MIB_MAX },
    message: `the console handles at most ${BODY_MIB_MAX} MiB; use \`yunbase db import\` or \`db export\``,
  });
}

/** The response body of the first node that accepts the request. The browser keeps a large one on disk. */
export function send(
  method: 'ReadFile' | 'WriteFile',
  query: Record<string, string>,
  body: Blob,
  signal: AbortSignal,
): Promise<Blob> {
  checkSize(body.size);
  return withToken(async (token) => {
    const headers = { 'content-type': 'application/octet-stream', authorization: `Bearer ${token}` };
    let last: Error = unreachable();
    for (const origin of nodes.order()) {
      const url = `${origin}/yunbase.v1.Transfer/${method}?${new URLSearchParams(query)}`;
      const response = await fetch(url, { method: 'POST', headers, body, signal }).catch(() => undefined);
      signal.throwIfAborted();
      if (!response) {
        await checkReadable(body);
        nodes.failed(origin);
        continue;
      }
      nodes.answered(origin);
      if (response.ok) return response.blob();
      last = await errorOf(response);
      const tryNext = last instanceof Refusal ? OF_ONE_NODE.has(last.problem.code) : isError(last, 'unavailable');
      if (!tryNext) break;
    }
    throw last;
  });
}

async function errorOf(response: Response): Promise<Error> {
  const text = await response.text();
  const isJson = response.headers.get('content-type') === 'application/json';
  const { refusal } = (isJson ? JSON.parse(text) : {}) as { refusal?: Problem };
  return refusal ? new Refusal(refusal) : errorOfAnswer(response.status, text, response.headers.get('x-request-id'));
}

/** An upload also fails if the file was saved or moved after it was chosen. */
async function checkReadable(body: Blob): Promise<void> {
  try {
    await body.slice(0, 1).arrayBuffer();
  } catch {
    throw new Refusal({
      code: 'transfer_file_changed',
      parameters: {},
      message: 'the file has changed or moved; choose it again',
    });
  }
}
