// Keeps the client within WeChat's limit of 10 concurrent requests and transfers.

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

// Separate shares, so that a batch of uploads does not hold up queries.
export const requests = new Limiter(6);
/** Function calls take one of these places as well, which leaves one request for the database. */
export const slowRequests = new Limiter(5);
export const transfers = new Limiter(3);
/** Stays free when a silent node holds all other places. */
export const probes = new Limiter(1);
