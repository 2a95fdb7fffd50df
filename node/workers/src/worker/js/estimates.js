'use strict';
/*
 * Estimates whether a connection of an unknown protocol, a child process or a thread may still reply, by counting messages and reads.
 * It works for the call that sent the last message. Pipelined messages and replies in parts can defeat the count, so it is used only
 * where the function has declared that nothing is outstanding.
 */
const { promiseHooks } = require('node:v8');
const holds = require('./holds');
const { afterTurn } = require('./loop');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @typedef {import('./holds').Call} Call */

const { HOLDS_INTERVALS, IN_PROGRESS, NONE } = holds;
/** How long a server's greeting is waited for, or the next part of a reply. */
const QUIET_MS = 250;
/** A peer that has sent nothing for this long counts as idle. A collector of logs or a message broker may never reply. */
const REPLY_MS = 3000;

class Estimate {
  /** @type {Call | undefined} The last one that used the connection. */
  call;
  sentAt = calls.uptimeMs();
  /** Something has arrived, at any time. */
  hasReplied = false;
  /** More than one call has used the connection. */
  isReused = false;
  /** Their users differ. No count proves that a later reply is not for an earlier one. */
  hasSeveralUsers = false;
  /** Nothing had arrived when a second call used it. */
  isWriteOnly = false;
  /** Since something last arrived, a message has had no reply for `REPLY_MS`. */
  wasSilent = false;
  /** It has become idle while `unanswered` was above 0. */
  miscounts = false;
  /** An upper bound, since several replies can arrive together. */
  unanswered = 0;
  /** Nothing has arrived since the last message. */
  awaitsReply = false;
  /** Until then more may arrive. */
  quietAt = 0;
  /** After a reply that was not awaited, or with fewer reads than messages: until then more is still possible. */
  idleAt = 0;
  /** Until then a reply may be for an earlier call. */
  sharedUntil = 0;

  /** @param {number} timeLimitMs */
  constructor(timeLimitMs) {
    /** The end of the last call's time limit. */
    this.until = this.sentAt + timeLimitMs;
  }

  /** @param {Call | undefined} call It opens the connection or sends a message. */
  noteUse(call) {
    const now = calls.uptimeMs();
    this.sentAt = now;
    if (call === undefined || call === this.call) return;
    if (this.call && (this.unanswered > 0 || this.quietAt > now)) this.sharedUntil = Math.max(this.sharedUntil, this.until);
    this.isReused = this.call !== undefined;
    this.hasSeveralUsers ||= this.isReused && this.call?.user !== call.user;
    this.isWriteOnly = this.isReused && this.awaitsReply && !this.hasReplied;
    Object.assign(this, { call, until: call.until, unanswered: 0, quietAt: 0, idleAt: 0 });
  }

  noteConnected() {
    this.quietAt = calls.uptimeMs() + QUIET_MS;
  }

  /** @param {boolean} mayContinue Whether what has arrived can be the first part of a reply. */
  noteReceived(mayContinue) {
    this.unanswered = Math.max(0, this.unanswered - 1);
    [this.awaitsReply, this.hasReplied, this.wasSilent] = [false, true, false];
    // A handler that waits for a reply returns only when it has all of it. Otherwise more may follow.
    const [{ call, unanswered }, now] = [this, calls.uptimeMs()];
    const isUnawaited = call !== undefined && (call.due !== undefined || (call.flags & HOLDS_INTERVALS) !== 0);
    this.quietAt = isUnawaited || unanswered > 0 ? now + QUIET_MS : 0;
    this.idleAt = isUnawaited || (unanswered > 0 && !this.miscounts) ? now + REPLY_MS : 0;
    if (mayContinue && !isUnawaited && unanswered === 0 && call?.isOver === false) this.expectRest(call);
    // If a request follows, the node learns that this function's replies are worth waiting for.
    if (call?.due !== undefined) call.waitingSince ??= now;
  }

  /** A read before the call's answer was awaited only if it settles a promise or answers the call. @param {Call} call */
  expectRest(call) {
    this.idleAt = calls.uptimeMs() + REPLY_MS;
    let hasSettled = false;
    const stop = promiseHooks.onSettled(() => void (hasSettled = true));
    afterTurn(() => {
      stop();
      if (hasSettled || call.isOver) this.idleAt = 0;
    });
  }

  /**
   * The result of `Work`.
   * @param {Call} call
   * @param {number} now
   * @param {{isOpening: boolean, awaitsEnd: boolean}} state `awaitsEnd` is for a child process whose end has a listener.
   */
  due(call, now, { isOpening, awaitsEnd }) {
    if ((this.call ?? call) !== call) return isOpening ? holds.expected(this.sentAt, call, now) : NONE;
    const isAwaited = awaitsEnd && this.call !== undefined;
    if (!(this.awaitsReply || isAwaited || isOpening)) return this.dueOfRest(call, now);
    this.wasSilent ||= now >= Math.min(this.sentAt + REPLY_MS, this.until);
    if (this.until <= now || (this.isWriteOnly && !this.hasReplied)) return NONE;
    if (!this.wasSilent) return IN_PROGRESS;
    return this.hasReplied || isAwaited ? holds.expected(this.sentAt, call, now) : call.until;
  }

  /** The same, when something has arrived since the last message. @param {Call} call @param {number} now */
  dueOfRest(call, now) {
    const { idleAt, isReused, quietAt } = this;
    if (idleAt && this.unanswered > 0 && !this.miscounts) {
      if (now < Math.min(idleAt, call.until)) return IN_PROGRESS;
      this.miscounts = true;
    }
    // A connection that only this call has used is more likely in the middle of a reply than idle in a pool.
    const restAt = isReused || idleAt <= now ? idleAt : Math.min(idleAt, holds.expected(idleAt - REPLY_MS, call, now));
    const due = quietAt > now ? quietAt : restAt;
    return due > now ? Math.min(due, call.until - 1) : NONE;
  }
}

module.exports = { Estimate };
