'use strict';
// A worker knows exactly when a connection to Redis, MySQL, PostgreSQL or MongoDB lacks a reply, however the bytes are divided.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { advance } = require('../../workers/src/worker/js/wire');

const DIRECTIONS = { '>': 'sent', '<': 'received' };

const conversations = readFileSync(`${__dirname}/wire-conversations.txt`, 'utf8').split(/^connection /m).slice(1).map((text) => {
  const [name, ...steps] = text.trim().split(/\nstep /);
  const parse = ([title, ...lines]) => ({ title, parts: lines.map((line) => [DIRECTIONS[line[0]], Buffer.from(line.slice(2), 'base64')]) });
  return { name, steps: steps.map((step) => parse(step.split('\n'))) };
});

const replay = (parts, follower) => parts.reduce((last, [direction, data]) => advance(last, direction, Buffer.from(data, 'latin1')), follower);

/** The follower after the first step of a conversation. */
const opened = (name) => replay(conversations.find((one) => one.name.includes(name)).steps[0].parts);

const packet = (sequence, payload) => {
  const header = Buffer.from([0, 0, 0, sequence]);
  header.writeUIntLE(payload.length, 0, 3);
  return Buffer.concat([header, Buffer.from(payload, 'latin1')]);
};
const command = (...words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

function mongoMessage({ id, responseTo = 0, flags = 0, name = 'ok' }) {
  const message = Buffer.concat([Buffer.alloc(26), Buffer.from(`${name}\0`)]);
  [message.length, id, responseTo, 2013, flags].forEach((value, at) => message.writeInt32LE(value, at * 4));
  return message;
}

for (const { name, steps } of conversations) {
  test(`${name}: busy until the last byte of each step`, () => {
    for (const size of [1, 3, 7, Infinity]) {
      let follower;
      for (const { title, parts } of steps) {
        for (const [direction, data] of parts) {
          // A protocol is recognized from its first read or write, and a startup message is written at once.
          const step = follower === undefined || (direction === 'sent' && title.includes('handshake')) ? Infinity : size;
          for (let at = 0; at < data.length; at += step) {
            if (follower !== undefined && direction === 'received') assert.equal(follower?.isBusy(), true, `${title}, byte ${at}`);
            follower = advance(follower, direction, data.subarray(at, at + step));
          }
        }
        assert.equal(follower?.isBusy(), false, `${title}, in parts of ${size}`);
      }
    }
  });
}

test('a MySQL row or query of over 16 MiB continues in a packet that may look like any other', () => {
  const [full, eof] = ['\xfe'.repeat(0xff_ffff), '\xfe\0\0\0\0'];
  const follower = replay([
    ['sent', packet(0, `\x03${full.slice(1)}`)], ['sent', packet(1, '\x0e')],
    ...['\x01', '\x03def', eof, full, eof].map((payload, at) => ['received', packet(at + 2, payload)]),
  ], opened('mysql 2'));
  assert.equal(follower.isBusy(), true);
  assert.equal(replay([['received', packet(7, eof)]], follower).isBusy(), false);
});

test('attributes of RESP 3 are part of the reply that follows them', () => {
  const follower = replay([['sent', command('get', 'a')], ['received', '|1\r\n+ttl\r\n:1\r\n']], opened('RESP 3'));
  assert.equal(follower.isBusy(), true);
  assert.equal(replay([['received', '_\r\n']], follower).isBusy(), false);
});

test('MongoDB: replies that announce more are waited for, unless they monitor the server', () => {
  const [MORE, EXHAUST] = [2, 1 << 16];
  assert.equal(replay([['sent', mongoMessage({ id: 9, flags: EXHAUST, name: 'hello' })]], opened('MongoDB')).isBusy(), false);
  const follower = replay([
    ['sent', mongoMessage({ id: 9, flags: EXHAUST, name: 'getMore' })], ['received', mongoMessage({ id: 20, responseTo: 9, flags: MORE })],
  ], opened('MongoDB'));
  assert.equal(follower.isBusy(), true);
  assert.equal(replay([['received', mongoMessage({ id: 21, responseTo: 20 })]], follower).isBusy(), false);
});

test('what cannot be followed makes the protocol unknown for good', () => {
  const greeting = conversations.find(({ name }) => name.includes('mysql 2')).steps[0].parts[0];
  const cases = {
    HTTP: [undefined, ['sent', 'GET / HTTP/1.1\r\n\r\n']],
    SMTP: [undefined, ['received', '220 mail\r\n']],
    subscription: [opened('RESP 2'), ['sent', command('SUBSCRIBE', 'a', 'b')]],
    'blocking command': [opened('RESP 2'), ['sent', command('brpop', 'a', '0')]],
    'replies turned off': [opened('RESP 2'), ['sent', command('client', 'reply', 'off')]],
    'reply without a command': [opened('RESP 2'), ['received', '+OK\r\n']],
    'streamed reply': [opened('RESP 3'), ['sent', command('get', 'a')], ['received', '$?\r\n']],
    compression: [undefined, greeting, ['sent', packet(1, '\x20\0\0\0')]],
    'binary log': [opened('mysql 2'), ['sent', packet(0, '\x12')]],
    'local file': [opened('mysql 2'), ['sent', packet(0, '\x03load')], ['received', packet(1, '\xfba')]],
    replication: [opened('pg 8'), ['received', 'W\0\0\0\x04']],
    'size below that of the header': [opened('MongoDB'), ['received', Buffer.alloc(16)]],
    'change stream': [opened('MongoDB'), ['sent', mongoMessage({ id: 9, name: '$changeStream' })]],
  };
  for (const [name, [follower, ...parts]] of Object.entries(cases)) assert.equal(replay([...parts, ['sent', command('ping')]], follower), null, name);
});
