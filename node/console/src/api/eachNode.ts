// Some things only one node knows or can do: what it has refused, the leadership that it has. Any other call goes to
// whichever node answers.
import { type Answer, call, type Request } from './call';
import { nodes } from './nodes';
import type { CallOptions, Method } from './transport';

/** How long one of many nodes may take: the others have answered long before. */
const PATIENCE_MS = 4_000;

/**
 * What every node answers that this page may call. Those that do not answer are left out, unless there is no other. A
 * node with two names, such as `localhost` and its number, is asked by both.
 */
export async function callEach<M extends Method>(
  method: M,
  request: Request<M>,
  options: CallOptions = {},
): Promise<Answer<M>[]> {
  const origins = nodes.order();
  const timeoutMs = origins.length > 1 ? PATIENCE_MS : undefined;
  const asked = origins.map((node) => call(method, request, { timeoutMs, ...options, node }));
  const answers = await Promise.allSettled(asked);
  const good = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  const failed = answers.find((answer) => answer.status === 'rejected');
  if (!good.length && failed) throw failed.reason;
  return good;
}

/** The origin of a member by the address that `Cluster/Status` tells; undefined where this page may not call it. */
export function originOf(address: string): string | undefined {
  const url = `${location.protocol}//${address}`;
  const origin = URL.canParse(url) ? new URL(url).origin : '';
  return nodes.order().find((known) => known === origin);
}
