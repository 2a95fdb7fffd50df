'use strict';
/*
 * Follows the protocol of a connection to Redis, MySQL, PostgreSQL or MongoDB, far enough to know whether a reply is outstanding.
 * Counting reads cannot tell that: a read may hold part of a reply, or several. Only the first bytes of a message are kept.
 *
 * A follower throws at anything that it cannot follow, and the protocol of that connection is unknown from then on.
 */
const mongodb = require('./wire-mongodb');
const mysql = require('./wire-mysql');
const postgres = require('./wire-postgres');
const redis = require('./wire-redis');
const { find } = require('./intrinsics');

/**
 * @typedef {object} Follower
 * @property {(data: Buffer) => void} sent
 * @property {(data: Buffer) => void} received
 * @property {() => boolean} isBusy Whether a handshake or a request lacks any part of its reply.
 */

/** @typedef {'sent' | 'received'} Direction */

const OPENERS = { sent: [redis, postgres, mongodb], received: [mysql] };

/**
 * Passes on the next bytes of a connection. Returns its follower, or `null` if its protocol is unknown.
 * @param {Follower | null | undefined} follower `undefined` if these are its first bytes.
 * @param {Direction} direction
 * @param {Buffer} data
 */
function advance(follower, direction, data) {
  if (follower === null || data.length === 0) return follower;
  try {
    follower ??= find(OPENERS[direction], (protocol) => protocol.isOpening(data))?.follow();
    follower?.[direction](data);
    return follower ?? null;
  } catch {
    return null;
  }
}

module.exports = { advance };
