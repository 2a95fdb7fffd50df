'use strict';
// Splits a stream of bytes into messages that begin with their size.

/** Enough for the status of a reply, and for the name and first members of a command. */
const HEAD_BYTES = 256;

/**
 * @param {number} prefixBytes Those from which the size is known.
 * @param {(head: Buffer) => number} sizeOf The size of a message, with that prefix.
 * @param {(head: Buffer, size: number) => void} onMessage Gets the first bytes of each complete message, in a buffer that is reused.
 * @returns {(data: Buffer) => void} Takes the next bytes.
 */
function splitter(prefixBytes, sizeOf, onMessage) {
  const head = Buffer.alloc(HEAD_BYTES);
  let [seen, size] = [0, prefixBytes];
  return (data) => {
    for (let at = 0; at < data.length;) {
      const count = Math.min(size - seen, data.length - at);
      if (seen < HEAD_BYTES) data.copy(head, seen, at, at + count);
      [seen, at] = [seen + count, at + count];
      if (seen === prefixBytes) size = sizeOf(head);
      if (size < prefixBytes) throw new Error('a message is shorter than its header');
      if (seen < size) continue;
      onMessage(head, size);
      [seen, size] = [0, prefixBytes];
    }
  };
}

module.exports = { HEAD_BYTES, splitter };
