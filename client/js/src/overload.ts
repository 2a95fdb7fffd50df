// Remembers what an overloaded node has refused, so that further such calls fail without costing it a request.

import { failure, type Failure } from './errors';

/** The calls of all functions share the node's workers, so a refusal by the node stands for all of them. */
const routeOf = (path: string) => path.replace(/^(\/v1\/functions\/).*/, '$1');

export class Overloads {
  /** When each pause began, and its length. */
  private readonly pauses = new Map<string, [number, number]>();

  /** `header` is `node=SECONDS` or `function=SECONDS`. `origin` stands for the user and the address. */
  note(origin: string, path: string, header: string): void {
    const [scope, seconds] = header.split('=');
    this.pauses.forEach((_, key) => this.isPaused(key) || this.pauses.delete(key));
    // Random, so that the phones that were refused together do not return together.
    this.pauses.set(origin + (scope === 'node' ? routeOf(path) : path), [Date.now(), (0.5 + Math.random()) * 1000 * Number(seconds)]);
  }

  /** The failure of a request that the node would refuse. */
  refusal(origin: string, path: string): Failure | undefined {
    if (!this.isPaused(origin + path) && !this.isPaused(origin + routeOf(path))) return undefined;
    return failure(-501004, 'the node is overloaded, so the call was not sent; retry later', { transient: true, unsent: true, withheld: true });
  }

  private isPaused(key: string): boolean {
    const pause = this.pauses.get(key);
    // The phone's clock may have been set back.
    return !!pause && Math.abs(Date.now() - pause[0]) < pause[1];
  }
}
