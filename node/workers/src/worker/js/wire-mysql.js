'use strict';
// Follows the MySQL protocol as the packages `mysql` and `mysql2` use it without compression. See `wire.js`.

const { splitter } = require('./wire-messages');

/** @typedef {{head: Buffer, length: number}} Packet The first bytes with the header, and the length of the payload. */
/** @typedef {Generator<void, void, Packet>} Reply Takes packets until it is complete. */

const HEADER_BYTES = 4;
/** A packet of this length continues in the next one. */
const LENGTH_MAX = 0xff_ffff;
const PROTOCOL_VERSION = 10;
const [OK, LOCAL_FILE, EOF, ERROR] = [0x00, 0xfb, 0xfe, 0xff];
const MORE_RESULTS = 0x08;
/** Compression with zlib or zstd, results without EOF packets, and optional metadata. */
const OTHER_FORMATS = 0x20 | (1 << 26) | (1 << 24) | (1 << 25);

/** @param {Packet} packet */
const kindOf = ({ head }) => head[HEADER_BYTES];

/** A row that begins with the same byte is longer. @param {Packet} packet */
const isEof = (packet) => kindOf(packet) === EOF && packet.length < 9;

/** The position after a length-encoded integer. @param {Buffer} head @param {number} at */
const afterInteger = (head, at) => at + ({ 0xfc: 3, 0xfd: 4, 0xfe: 9 }[head[at]] ?? 1);

/** @returns {Reply} */
function* onePacket() {
  yield;
}

/** @returns {Reply} */
function* authentication() {
  for (let kind; kind !== OK && kind !== ERROR;) kind = kindOf(yield);
}

/** Skips definitions or rows. @returns {Generator<void, Packet, Packet>} The packet that ends them. */
function* list() {
  for (;;) {
    const packet = yield;
    if (isEof(packet) || kindOf(packet) === ERROR) return packet;
  }
}

/** @returns {Reply} */
function* results() {
  for (let status = MORE_RESULTS; status & MORE_RESULTS;) {
    let packet = yield;
    if (kindOf(packet) === LOCAL_FILE) throw new Error('the server asks for a file');
    if (kindOf(packet) !== OK && kindOf(packet) !== ERROR) packet = yield* list();
    if (isEof(packet)) packet = yield* list();
    if (kindOf(packet) === ERROR) return;
    const { head } = packet;
    status = head[isEof(packet) ? HEADER_BYTES + 3 : afterInteger(head, afterInteger(head, HEADER_BYTES + 1))];
  }
}

/** @returns {Reply} */
function* preparedStatement() {
  const packet = yield;
  if (kindOf(packet) === ERROR) return;
  const [columns, parameters] = [packet.head.readUInt16LE(HEADER_BYTES + 5), packet.head.readUInt16LE(HEADER_BYTES + 7)];
  if (parameters > 0) yield* list();
  if (columns > 0) yield* list();
}

/** The reply to each command. That to QUIT is usually the end of the connection. @type {Map<number, (() => Reply) | null>} */
const REPLIES = new Map([
  [0x01, onePacket], // QUIT
  [0x02, onePacket], // INIT_DB
  [0x03, results], // QUERY
  [0x09, onePacket], // STATISTICS
  [0x0e, onePacket], // PING
  [0x11, authentication], // CHANGE_USER
  [0x16, preparedStatement], // STMT_PREPARE
  [0x17, results], // STMT_EXECUTE
  [0x18, null], // STMT_SEND_LONG_DATA
  [0x19, null], // STMT_CLOSE
  [0x1a, onePacket], // STMT_RESET
  [0x1f, onePacket], // RESET_CONNECTION
]);

/** @param {(packet: Packet) => void} onPacket Does not get those that continue another. */
function packets(onPacket) {
  let continues = false;
  return splitter(HEADER_BYTES, (head) => HEADER_BYTES + head.readUIntLE(0, 3), (head, size) => {
    const length = size - HEADER_BYTES;
    if (!continues) onPacket({ head, length });
    continues = length === LENGTH_MAX;
  });
}

/** The server's greeting is a short first packet, with the version of the protocol and then its own. @param {Buffer} data */
const isOpening = (data) => data[2] === 0 && data[3] === 0 && data[4] === PROTOCOL_VERSION && /^\d+\./.test(data.toString('latin1', 5, 9));

/** @returns {import('./wire').Follower} */
function follow() {
  /** @type {Reply[]} */
  const replies = [];
  let hasSent = false;
  /** @param {Reply} reply */
  const expect = (reply) => {
    reply.next();
    replies.push(reply);
  };
  expect(authentication());
  return {
    sent: packets((packet) => {
      if (!hasSent && packet.head.readUInt32LE(HEADER_BYTES) & OTHER_FORMATS) throw new Error('the client asks for another format');
      hasSent = true;
      // Only a command has the sequence number 0.
      const reply = packet.head[3] === 0 ? REPLIES.get(kindOf(packet)) : null;
      if (reply === undefined) throw new Error('an unknown command');
      if (reply) expect(reply());
    }),
    received: packets((packet) => {
      if (replies.length === 0) throw new Error('a reply without a command');
      if (replies[0].next(packet).done) replies.shift();
    }),
    isBusy: () => replies.length > 0,
  };
}

module.exports = { follow, isOpening };
