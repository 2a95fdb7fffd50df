// Which nodes there are, and which one is asked. The page goes on with another one when its own has died.
import { pause } from './pause';

/** How long a node that did not answer is asked last. */
const DOWN_MS = 10_000;
/** A node that has answered within this time is taken for alive. */
const FRESH_MS = 3_000;
/** How long a node may take to respond to a probe. A busy line delays all nodes alike. */
const PROBE_MS = 20_000;
/** After this time without a response, the next node is probed too. */
const NEXT_PROBE_MS = 2_000;

interface Node {
  origin: string;
  answeredAt: number;
  failedAt: number;
}

/** The origins in `<meta name="yunbase-nodes">`: addresses with or without a scheme, between commas or spaces. */
export function parseNodes(text: string, page: URL): string[] {
  const others = text
    .split(/[\s,]+/)
    .filter((address) => address && !address.includes('%'))
    .map((address) => (address.includes('://') ? address : `${page.protocol}//${address}`))
    .filter((address) => URL.canParse(address))
    .map((address) => new URL(address).origin)
    // A page that came by HTTPS may not ask anybody without it.
    .filter((origin) => page.protocol !== 'https:' || origin.startsWith('https:'));
  return [...new Set([page.origin, ...others])];
}

export class Nodes {
  private readonly nodes: Node[];
  private readonly listeners = new Set<() => void>();
  private preferred = 0;

  constructor(origins: string[]) {
    this.nodes = origins.map((origin) => ({ origin, answeredAt: 0, failedAt: 0 }));
  }

  /** The node that is asked first. */
  get current(): string {
    return this.nodes[this.preferred]?.origin ?? '';
  }

  /** All origins, in the order in which to try them now. */
  order(): string[] {
    const now = Date.now();
    const rank = (node: Node, at: number) => (now - node.failedAt < DOWN_MS ? 2 : 0) + (at === this.preferred ? 0 : 1);
    return this.nodes
      .map((node, at) => ({ node, rank: rank(node, at) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node.origin);
  }

  answered(origin: string): void {
    const at = this.nodes.findIndex((node) => node.origin === origin);
    const node = this.nodes[at];
    if (!node) return;
    node.answeredAt = Date.now();
    node.failedAt = 0;
    if (at !== this.preferred) {
      this.preferred = at;
      for (const listener of this.listeners) listener();
    }
  }

  failed(origin: string): void {
    const node = this.nodes.find((one) => one.origin === origin);
    if (node) Object.assign(node, { failedAt: Date.now(), answeredAt: 0 });
  }

  /**
   * A node that has just answered. Changes are sent to such a one only, because they cannot be sent again when it turns
   * out to be dead. Empty when none answers.
   */
  async alive(): Promise<string> {
    const probes: Promise<string>[] = [];
    const firstToRespond = (): Promise<string> => Promise.any(probes).catch(() => '');
    let found: string | undefined;
    for (const origin of this.order()) {
      const node = this.nodes.find((one) => one.origin === origin);
      if (node && Date.now() - node.answeredAt < FRESH_MS) return origin;
      probes.push(fetch(`${origin}/healthz`, { signal: AbortSignal.timeout(PROBE_MS), cache: 'no-store' }).then(() => origin));
      found = await Promise.race([firstToRespond(), pause(NEXT_PROBE_MS)]);
      if (found) break;
      this.failed(origin);
    }
    found ||= await firstToRespond();
    this.answered(found);
    return found;
  }

  /** Calls `listener` when another node takes over. */
  subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };
}

const meta = globalThis.document?.querySelector<HTMLMetaElement>('meta[name="yunbase-nodes"]');

/** The nodes of the cluster that served this page. */
export const nodes = new Nodes(parseNodes(meta?.content ?? '', new URL(globalThis.location?.href ?? 'http://localhost')));
