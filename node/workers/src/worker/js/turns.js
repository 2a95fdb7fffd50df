'use strict';
/*
 * Whose code a shared worker is running. A turn is one callback and the promises that continue after it. The node is informed before
 * a turn of another version, so that it can name the one that never returns, and after a long turn. `worker/shared/harm.rs` decides.
 */
const memory = require('./memory');
const { afterTurn } = require('./loop');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/** @typedef {import('./instances').Instance} Instance */

/** Ordinary handlers stay below this much CPU time, even before they are optimized. */
const LONG_TURN_MS = 40;
/** Measuring takes system calls, so it is done after a turn of this length, and otherwise at this interval. */
const [MEASURED_TURN_MS, MEASURE_EVERY_MS] = [2, 20];
const NO_VERSION = 0xffff_ffff;

const { threadCpuUsage } = process;

/** @type {Instance | undefined} */
let running;
let reported = NO_VERSION;
let [beganMs, measuredMs, measuredCpuMs] = [0, 0, 0];

/** The CPU time since the last measurement. @param {number} now */
function measureCpu(now) {
  const [{ user, system }, before] = [threadCpuUsage(), measuredCpuMs];
  [measuredMs, measuredCpuMs] = [now, (user + system) / 1000];
  return measuredCpuMs - before;
}

/** @param {Instance} instance @param {number} cpuMs @param {number} elapsedMs */
function reportLongTurn(instance, cpuMs, elapsedMs) {
  frames.send(frames.LONG_TURN, instance.version.number, `${Math.round(cpuMs)} ${Math.round(elapsedMs)}`);
  instance.onLongTurn(elapsedMs);
}

function leave() {
  const [instance, now] = [running, calls.uptimeMs()];
  running = undefined;
  const elapsed = now - beganMs;
  if (instance === undefined || (elapsed < MEASURED_TURN_MS && now - measuredMs < MEASURE_EVERY_MS)) return;
  const cpu = Math.min(elapsed, measureCpu(now));
  if (cpu >= LONG_TURN_MS) reportLongTurn(instance, cpu, elapsed);
  memory.measure(instance);
}

/** Code of this instance runs next; without one, code of any instance. @param {Instance} [instance] */
function enter(instance) {
  if (instance !== undefined && instance === running) return;
  leave();
  const number = instance?.version.number ?? NO_VERSION;
  if (number !== reported) frames.send(frames.RUNNING, number, '');
  [running, reported, beganMs] = [instance, number, calls.uptimeMs()];
  if (instance !== undefined) afterTurn(leave);
}

/** Another frame has named this version. @param {number} number */
const noteReported = (number) => void (reported = number);

/**
 * Runs `body`, which loads modules. That delays other calls too, but only once, so it does not count against the function.
 * @template T
 * @param {Instance} instance
 * @param {() => T} body
 */
function loading(instance, body) {
  const [{ number }, since] = [instance.version, calls.uptimeMs()];
  frames.send(frames.LOADING, number, '');
  reported = number;
  try {
    return body();
  } finally {
    const now = calls.uptimeMs();
    beganMs += now - since;
    measureCpu(now);
    memory.measure(instance, true);
    if (now - since >= LONG_TURN_MS) reportLongTurn(instance, 0, now - since);
    // Unlike the first load of an instance, one during a call is followed by no other frame.
    if (instance.target !== undefined) frames.send(frames.PONG, 0, '');
  }
}

module.exports = { enter, loading, noteReported };
