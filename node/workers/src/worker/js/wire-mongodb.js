'use strict';
// Follows the MongoDB wire protocol, in which a reply names its request. See `wire.js`.

const { HEAD_BYTES, splitter } = require('./wire-messages');

const HEADER_BYTES = 16;
const [QUERY, GET_MORE, COMPRESSED, MESSAGE] = [2004, 2005, 2012, 2013];
const [MORE_TO_COME, EXHAUST_ALLOWED] = [1 << 1, 1 << 16];
/** With `EXHAUST_ALLOWED`, the driver monitors the server, which replies without end. */
const HELLO = /^.{26}(hello|is[mM]aster)\0/s;
/** The driver reads such a cursor in an endless loop. */
const ENDLESS_CURSOR = /(\$changeStream|awaitData)\0/;

/** @param {(head: Buffer, size: number) => void} onMessage */
const messages = (onMessage) => splitter(HEADER_BYTES, (head) => head.readInt32LE(0), onMessage);

/** @param {Buffer} head */
const operationOf = (head) => head.readInt32LE(12);

/** @param {Buffer} head */
const flagsOf = (head) => (operationOf(head) === MESSAGE ? head.readUInt32LE(HEADER_BYTES) : 0);

/** @param {Buffer} data */
const isOpening = (data) => data.length >= HEADER_BYTES && data.readInt32LE(8) === 0 && (operationOf(data) === QUERY || operationOf(data) === MESSAGE);

/** @returns {import('./wire').Follower} */
function follow() {
  /** @type {Set<number>} The ids of the messages that are to be answered. */
  const unanswered = new Set();
  return {
    sent: messages((head, size) => {
      const [operation, flags, text] = [operationOf(head), flagsOf(head), head.toString('latin1', 0, Math.min(size, HEAD_BYTES))];
      if (ENDLESS_CURSOR.test(text)) throw new Error('the cursor has no end');
      const hasReply = operation === MESSAGE ? !(flags & MORE_TO_COME) : operation === QUERY || operation === GET_MORE || operation === COMPRESSED;
      if (hasReply && !(flags & EXHAUST_ALLOWED && HELLO.test(text))) unanswered.add(head.readInt32LE(4));
    }),
    received: messages((head) => {
      // The next reply then answers this one.
      if (unanswered.delete(head.readInt32LE(8)) && flagsOf(head) & MORE_TO_COME) unanswered.add(head.readInt32LE(4));
    }),
    isBusy: () => unanswered.size > 0,
  };
}

module.exports = { follow, isOpening };
