'use strict';
// Follows RESP 2 and 3, in which each command has one reply. See `wire.js`.

/** Enough for a length, and for the first two words of a command. */
const HEAD_BYTES = 48;
const LINE_FEED = 10;
/** These have no reply or many, or usually wait in an endless loop. */
const IRREGULAR = /^\*\d+\r\n\$\d+\r\n([ps]?(un)?subscribe|monitor|p?sync|client\r\n\$5\r\nreply|b[lrz]m?(pop\w*|move)|xread\w*)\r/i;
/** For each type of aggregate, the number of values that follow its header. Attributes precede the value that they describe. */
const MEMBERS = /** @type {Record<string, (length: number) => number>} */ ({
  '*': (length) => length, '~': (length) => length, '>': (length) => length, '%': (length) => 2 * length, '|': (length) => 2 * length + 1,
});

/**
 * @param {(head: string) => void} onValue Gets the first bytes of each complete value that is not inside another.
 * @returns {(data: Buffer) => void} Takes the next bytes.
 */
function splitter(onValue) {
  let [head, line, valuesLeft, bytesLeft] = ['', '', 1, 0];
  /** @type {(text: string, data: Buffer, from: number, to: number) => string} */
  const extend = (text, data, from, to) => (text.length < HEAD_BYTES ? text + data.toString('latin1', from, Math.min(to, from + HEAD_BYTES)) : text);

  function endLine() {
    const [type, length] = [line[0], Number(line.slice(1))];
    [line, valuesLeft] = ['', valuesLeft - 1];
    if (/[-+:_#,(]/.test(type)) return;
    if (!/[$!=*~>%|]/.test(type) || !Number.isSafeInteger(length)) throw new Error('not a value of RESP');
    if (length < 0) return;
    if (MEMBERS[type]) valuesLeft += MEMBERS[type](length);
    else bytesLeft = length + 2;
  }

  return (data) => {
    for (let at = 0, end; at < data.length; at = end) {
      if (bytesLeft > 0) {
        end = Math.min(at + bytesLeft, data.length);
        bytesLeft -= end - at;
      } else {
        end = data.indexOf(LINE_FEED, at) + 1 || data.length;
        line = extend(line, data, at, end);
        if (data[end - 1] === LINE_FEED) endLine();
      }
      head = extend(head, data, at, end);
      if (valuesLeft > 0 || bytesLeft > 0) continue;
      onValue(head);
      [head, valuesLeft] = ['', 1];
    }
  };
}

/** @param {Buffer} data */
const isOpening = (data) => /^\*\d+\r\n/.test(data.toString('latin1', 0, HEAD_BYTES));

/** @returns {import('./wire').Follower} */
function follow() {
  let unanswered = 0;
  return {
    sent: splitter((head) => {
      if (head[0] !== '*' || IRREGULAR.test(head)) throw new Error('the command may not have one reply');
      unanswered += 1;
    }),
    received: splitter((head) => {
      // A push is no reply.
      if (head[0] !== '>' && --unanswered < 0) throw new Error('a reply without a command');
    }),
    isBusy: () => unanswered > 0,
  };
}

module.exports = { follow, isOpening };
