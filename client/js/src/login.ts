// The codes of `wx.login`. WeChat allows a user four calls a second, and the app twice its page views in a day.

import { asFailure, failure } from './errors';
import { trackHiding } from './phone';

const LOGIN_INTERVAL_MS = 300;
/** WeChat accepts a code once, within five minutes. */
const CODE_LIFE_MS = 240_000;

interface Login {
  code: string;
  at: number;
}

/** A code that no node has used. */
let unused: Login | undefined;
/** Resolves when the next login may begin. */
let nextTurn = Promise.resolve();

function login(): Promise<Login> {
  const turn = nextTurn;
  nextTurn = turn.then(() => new Promise((resolve) => setTimeout(() => resolve(), LOGIN_INTERVAL_MS)));
  const wasHidden = trackHiding();
  return turn.then(() => new Promise((resolve, reject) => {
    wx.login({
      success: ({ code }) => resolve({ code, at: Date.now() }),
      fail: ({ errMsg }) => reject(failure(-1, `sign-in failed: ${errMsg}`, { transient: wasHidden() })),
    });
  }));
}

/** Has `present` send a code to a node. If it cannot have been used, the next attempt gets the same one. */
export function withLoginCode<T>(present: (code: string) => Promise<T>): Promise<T> {
  const kept = unused && Math.abs(Date.now() - unused.at) < CODE_LIFE_MS ? unused : undefined;
  unused = undefined;
  return Promise.resolve(kept ?? login()).then((current) =>
    present(current.code).catch((error: unknown) => {
      const { unsent, refused, transient, code } = asFailure(error);
      if (unsent || refused) unused = current;
      // WeChat does not promise that a code outlasts the app's own logins.
      else if (kept && code && !transient) return withLoginCode(present);
      throw error;
    }),
  );
}
