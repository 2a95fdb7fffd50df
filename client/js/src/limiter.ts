// Keeps the client within WeChat's limit of 10 concurrent requests and transfers, and within the six connections that its
// network stack opens to one host. Requests and downloads share those six; one that finds none waits unseen.

import { failure } from './errors';

const WAITING_MAX = 10_000;

class Limiter {
  private readonly waiting: (() => void)[] = [];

  constructor(private free: number) {}

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.free > 0) this.free--;
    else if (this.waiting.length < WAITING_MAX) await new Promise<void>((resolve) => this.waiting.push(resolve));
    else throw failure(-501004, `more than ${WAITING_MAX} calls are waiting; await some before starting more`);
    try {
      return await work();
    } finally {
      const next = this.waiting.shift();
      if (next) next();
      else this.free++;
    }
  }
}

/** Requests, and downloads from a node. The sixth connection is the probe's. */
export const requests = new Limiter(5);
const slowRequests = new Limiter(4);
/** Runs a function call or a download, and leaves one request for the database. */
export const runSlowRequest = <T>(work: () => Promise<T>): Promise<T> => slowRequests.run(() => requests.run(work));
export const transfers = new Limiter(3);
/** Stays free when a silent node holds all other places. */
export const probes = new Limiter(1);
