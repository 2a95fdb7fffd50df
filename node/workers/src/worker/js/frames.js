'use strict';
/*
 * Frames between this process and its host, over a socket (file descriptor 0 in a sandbox, loopback TCP without one):
 *   bytes of the payload (u32), type (u8), call (u32; 0 = none), payload. Numbers are little-endian.
 * `frame.rs` is the other end.
 *
 * A call costs one read and one write. What is sent is on its way when `send` returns, so that lines printed before a crash or an
 * endless loop arrive.
 */
const fs = require('node:fs');
const net = require('node:net');

const HEADER = 9;
/** What one read takes. Larger frames are put together. */
const READ_BYTES = 64 << 10;
// The function may replace those of `fs`.
const { writeSync } = fs;

/** How many milliseconds a line may wait for a full socket. A stream would lose it when the function never pauses. */
const WAITS_MAX = 100;
const sleeper = new Int32Array(new SharedArrayBuffer(4));

/** Most frames are small: they are written from here. */
const scratch = Buffer.allocUnsafeSlow(64 << 10);
let socket = null;
/** `PORT:SECRET`, if this process has to connect to its host. `sandbox/rendezvous.rs` is the other end. */
const rendezvous = process.env.YUNBASE_CHANNEL;
delete process.env.YUNBASE_CHANNEL;

/** Sends a frame with a text or a buffer. */
function send(type, call, text) {
  // A unit of a string takes three bytes at most.
  const isSmall = HEADER + text.length * 3 <= scratch.length;
  const frame = isSmall ? scratch : Buffer.allocUnsafe(HEADER + Buffer.byteLength(text));
  const bytes = typeof text === 'string' ? frame.write(text, HEADER) : text.copy(frame, HEADER);
  frame.writeUInt32LE(bytes, 0);
  frame[4] = type;
  frame.writeUInt32LE(call, 5);

  const end = HEADER + bytes;
  // What is under way already goes first. A TCP socket has no descriptor on Windows, but its stream also writes at once what fits.
  const written = rendezvous === undefined && socket.writableLength === 0 ? writeNow(frame, end, isSmall) : 0;
  if (written < end) socket.write(Buffer.from(frame.subarray(written, end)));
}

/** Writes what the socket takes; gives how much. Where `isPatient`, waits for the host to read on. */
function writeNow(frame, end, isPatient) {
  let written = 0;
  let waits = isPatient ? WAITS_MAX : 0;
  while (written < end) {
    try {
      written += writeSync(0, frame, written, end - written);
    } catch (error) {
      // Closed by the function, or full for long: the stream finds out which.
      if (error.code !== 'EAGAIN' || waits === 0) break;
      waits -= 1;
      Atomics.wait(sleeper, 0, 0, 1);
    }
  }
  return written;
}

/** Cuts what arrives into frames. The payload is valid only until `onFrame` returns. */
function receiver(onFrame) {
  const deliver = (bytes, at, end) => onFrame(bytes[at + 4], bytes.readUInt32LE(at + 5), bytes.subarray(at + HEADER, end));
  /** The beginning of a header. */
  let rest = null;
  /** A frame larger than one read, and how much of it is there. */
  let large = null;
  let filled = 0;
  return (chunk) => {
    if (large !== null) {
      const copied = chunk.copy(large, filled);
      filled += copied;
      if (filled < large.length) return;
      const frame = large;
      large = null;
      deliver(frame, 0, frame.length);
      chunk = chunk.subarray(copied);
    }
    if (rest !== null) {
      chunk = Buffer.concat([rest, chunk]);
      rest = null;
    }
    let at = 0;
    while (chunk.length - at >= HEADER) {
      const end = at + HEADER + chunk.readUInt32LE(at);
      if (end > chunk.length) {
        large = Buffer.allocUnsafe(end - at);
        filled = chunk.copy(large, 0, at);
        return;
      }
      deliver(chunk, at, end);
      at = end;
    }
    if (at < chunk.length) rest = Buffer.from(chunk.subarray(at));
  };
}

/** Connects to the host, and proves that this is the process which it has started. */
function connect(onread) {
  const [port, secret] = rendezvous.split(':');
  const connection = net.connect({ host: '127.0.0.1', port: Number(port), noDelay: true, onread });
  connection.write(secret);
  if (process.platform !== 'win32') return connection;
  // Windows resets a connection that is open when its process ends, and the host would lose the last frames.
  const { reallyExit } = process;
  process.reallyExit = (status) => {
    connection.destroy();
    reallyExit(status);
  };
  return connection;
}

/** Calls `onFrame(type, call, payload)` for each frame; ends the process when the host is gone. */
function listen(onFrame) {
  const receive = receiver(onFrame);
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  const onread = {
    buffer,
    callback(bytes) {
      receive(buffer.subarray(0, bytes));
      return true;
    },
  };
  socket = rendezvous === undefined ? new net.Socket({ fd: 0, onread }) : connect(onread);
  socket.on('error', () => process.exit(1));
  socket.on('close', () => process.exit(0));
  socket.resume();
  // Whoever reads from standard input finds it empty, not the frames of the host.
  const { Readable } = require('node:stream');
  Object.defineProperty(process, 'stdin', { configurable: true, value: Readable.from([]) });
}

/** Calls `onIdle` when nothing but the host's frames keeps this process running. */
function whenIdle(onIdle) {
  socket.unref();
  process.once('beforeExit', () => {
    socket.ref();
    onIdle();
  });
}

/** Whether the host would receive all that has been sent, even if this process were killed now. */
const isFlushed = () => socket.writableLength === 0;

/** Calls `onFlushed` once that holds for what has been sent so far. */
const whenFlushed = (onFlushed) => socket.write(Buffer.alloc(0), onFlushed);

module.exports = {
  listen,
  isChannel: (other) => other === socket,
  isFlushed,
  whenFlushed,
  whenIdle,
  send,
  // From the host.
  START: 1,
  ASSIGN: 2,
  INVOKE: 3,
  END: 4,
  DRAIN: 5,
  REPLY: 6,
  DECLINED: 7,
  LOST: 8,
  USE_COMPILED: 9,
  REPLY_AFTER_EFFECT: 10,
  EXTEND: 11,
  // From the host, to a shared worker.
  SHARE: 48,
  DEFINE: 49,
  CALL: 50,
  DISCARD: 51,
  FORGET: 52,
  PING: 53,
  // To the host.
  READY: 16,
  LOADED: 17,
  /** A line with a `LoadFault` as JSON, and then the message. */
  NOT_LOADED: 18,
  RESULT: 19,
  BAD_RESULT: 20,
  THREW: 21,
  SPOILED: 22,
  CUT: 23,
  DRAINED: 24,
  SETTLED_RESULT: 25,
  ACTION: 26,
  WAITING: 27,
  COMPILED: 28,
  HELD: 29,
  RELEASED: 30,
  TIMERS: 31,
  /** A printed line; its level is added: 0 debug, 1 info, 2 warn, 3 error. */
  LINE: 32,
  UNDEFINED_CONDITION: 36,
  // To the host, from a shared worker.
  BEGUN: 64,
  LOADING: 65,
  PONG: 66,
  REFUSED: 67,
  ALONE: 68,
  LIMITED: 69,
  EXITED: 70,
  OUT_OF_MEMORY: 71,
  RUNNING: 72,
  LONG_TURN: 73,
  HARMFUL: 74,
};
