'use strict';
/*
 * What the function prints becomes lines of its call.
 *
 * `console` and the two standard streams are led to the host as frames, so that each line knows its call and its urgency. What goes
 * past them, from child processes and native code, the host reads from the pipes. Bounds are counted here first: a function that
 * prints without end must not keep the host busy. The host counts again.
 */
const { Writable } = require('node:stream');
const { format, inspect } = require('node:util');
const calls = require('./calls');
const frames = require('./frames');
const { endsWith, includes } = require('./intrinsics');

const LEVELS = { debug: 0, log: 1, info: 1, warn: 2, error: 3 };
/** What is left out is reported after so many bytes, for calls that never end. */
const CUT_REPORT_BYTES = 1 << 20;
/** Of the description of an error. */
const STACK_LENGTH_MAX = 8 << 10;

let lineMax = 0;
let callMax = 0;
/** Counts what is printed while no call runs. */
const outside = { id: 0, printed: 0, cut: 0 };

function cut(call, bytes) {
  call.cut += bytes;
  // An answered call has no end to report it at, so its first cut is reported at once.
  const isFirstLate = call.isOver && !call.hasLateCut;
  if (isFirstLate) call.hasLateCut = true;
  if (call.cut >= CUT_REPORT_BYTES || isFirstLate) finish(call);
}

function print(level, text) {
  const call = calls.current() ?? outside;
  // In a shared worker, the next call to be answered may be another function's.
  if (call === outside && calls.instance()) return calls.instance().keepLine(level, text.slice(0, lineMax));
  const left = Math.min(lineMax, callMax - call.printed);
  if (text.length > left) {
    const kept = text.slice(0, Math.max(left, 0));
    cut(call, Buffer.byteLength(text) - Buffer.byteLength(kept));
    if (kept === '') return;
    text = kept;
  }
  call.printed += text.length + 1;
  frames.send(frames.LINE + level, call.id, text);
}

/** Tells the host what was left out of a call, if anything was. */
function finish(call) {
  if (call.cut > 0) frames.send(frames.CUT, call.id, String(call.cut));
  call.cut = 0;
  outside.printed = 0;
}

/**
 * Leads the standard stream `name` to the host. Node.js's own stream would make the pipe behind it non-blocking, and then child
 * processes that print much fail.
 */
function divert(name, fd, level) {
  const stream = new Writable({
    decodeStrings: false,
    write(chunk, _encoding, done) {
      const text = String(chunk);
      print(level, endsWith(text, '\n') ? text.slice(0, -1) : text);
      done();
    },
  });
  stream.fd = fd;
  Object.defineProperty(process, name, { configurable: true, enumerable: true, value: stream });
}

/** Takes over `console` and the standard streams: `{lineBytesMax, logBytesMax}`. */
function start({ lineBytesMax, logBytesMax }) {
  lineMax = lineBytesMax;
  callMax = logBytesMax;
  for (const [name, level] of Object.entries(LEVELS)) {
    console[name] = (...values) => print(level, format(...values));
  }
  // Where client packages write to when `_SCF_TCB_LOG` is 1.
  console.__baseLog__ = console.log;
  divert('stdout', 1, LEVELS.info);
  divert('stderr', 2, LEVELS.error);
}

/** `{message, stack}` of whatever was thrown. */
function describe(thrown) {
  // The node cannot parse an unpaired surrogate, which the text may contain or the cut may create.
  const cut = (text) => text.slice(0, STACK_LENGTH_MAX).toWellFormed();
  try {
    if (!(thrown instanceof Error) && typeof thrown?.message !== 'string') {
      const text = typeof thrown === 'string' ? thrown : inspect(thrown);
      return { message: cut(text), stack: '' };
    }
    // With its code and its cause, which the stack alone leaves out, and without the places in these scripts.
    const lines = inspect(thrown).split('\n').filter((line) => !includes(line, __dirname) && !includes(line, '(node:'));
    return { message: cut(thrown.message), stack: cut(lines.join('\n')) };
  } catch {
    return { message: 'the thrown value cannot be converted to a string', stack: '' };
  }
}

module.exports = { start, print, finish, describe };
