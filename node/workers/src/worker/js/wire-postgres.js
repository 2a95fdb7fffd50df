'use strict';
// Follows version 3 of the PostgreSQL protocol, in which ReadyForQuery ends the reply to the startup, a query or a Sync. See `wire.js`.

const { splitter } = require('./wire-messages');

const MAJOR_VERSION = 3;
const SSL_REQUEST = 80_877_103;
const STARTUP_BYTES_MAX = 10_000;

/** @param {(type: string) => void} onMessage */
const messages = (onMessage) => splitter(5, (head) => 1 + head.readUInt32BE(1), (head) => onMessage(String.fromCharCode(head[0])));

/** @param {Buffer} data */
const isSslRequest = (data) => data.length === 8 && data.readUInt32BE(4) === SSL_REQUEST;

/** @param {Buffer} data */
const isStartup = (data) => data.length > 8 && data.length <= STARTUP_BYTES_MAX && data.readUInt32BE(0) === data.length && data.readUInt16BE(4) === MAJOR_VERSION;

/** @param {Buffer} data */
const isOpening = (data) => isSslRequest(data) || isStartup(data);

/** @returns {import('./wire').Follower} */
function follow() {
  let [hasStarted, unanswered, lacksSync] = [false, 1, false];
  const sent = messages((type) => {
    if (/[QSF]/.test(type)) [unanswered, lacksSync] = [unanswered + 1, false];
    // Parse, Bind, Describe, Execute and Close have replies of their own.
    else if (/[PBDEC]/.test(type)) lacksSync = true;
  });
  const received = messages((type) => {
    if (type === 'W') throw new Error('replication has no end');
    if (type === 'Z' && --unanswered < 0) throw new Error('a reply without a query');
  });
  return {
    sent(data) {
      if (hasStarted) return sent(data);
      if (!isOpening(data)) throw new Error('not a startup message');
      hasStarted = isStartup(data);
    },
    // The reply to a request for TLS is one byte.
    received: (data) => (hasStarted ? received(data) : undefined),
    isBusy: () => unanswered > 0 || lacksSync,
  };
}

module.exports = { follow, isOpening };
