'use strict';
// Runs commands and starts servers. A test whose stand-ins run in its own process must avoid the Sync functions, which block them.

const assert = require('node:assert/strict');
const { execFile, spawn, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const { until } = require('./wait');

/** @typedef {{cwd?: string, env?: NodeJS.ProcessEnv, input?: string | Buffer}} Options `env` replaces the whole environment. */
/** @typedef {{status: unknown, stdout: string, stderr: string}} Result `status` is the exit code, or else an error code or a signal. */

const BINARY = process.env.YUNBASE_BIN || 'yunbase';
/** Enough for the largest export that a test reads. */
const OUTPUT_MAX_BYTES = 1 << 28;

/**
 * Runs a program to its end, whatever its outcome.
 * @type {(program: string, words: string[], options?: Options) => Promise<Result>}
 */
const run = (program, words, { input, ...options } = {}) => new Promise((resolve) => {
  const child = execFile(program, words, { maxBuffer: OUTPUT_MAX_BYTES, ...options },
    (error, stdout, stderr) => resolve({ status: error ? (error.code ?? error.signal) : 0, stdout, stderr }));
  child.stdin?.end(input);
});

/** @type {(...call: Parameters<typeof run>) => Result} */
const runSync = (program, words, options) => {
  const { error, status, signal, stdout, stderr } = spawnSync(program, words, { encoding: 'utf8', maxBuffer: OUTPUT_MAX_BYTES, ...options });
  return { status: status ?? /** @type {NodeJS.ErrnoException | undefined} */ (error)?.code ?? signal, stdout, stderr };
};

/**
 * Returns the result if its status is 0. Otherwise it throws an error with `code`, `stdout` and `stderr`, as `execFile` does.
 * @param {Result} result
 * @param {string[]} words The command, for the message.
 */
function assertSuccess(result, words) {
  const { status, stdout, stderr } = result;
  if (status === 0) return result;
  throw Object.assign(new Error(`${words.join(' ')} ended with ${status}:\n${stdout}${stderr}`), { code: status, stdout, stderr });
}

/**
 * Runs a program that must succeed, and returns its standard output.
 * @type {(...call: Parameters<typeof run>) => Promise<string>}
 */
const succeed = async (program, words, options) => assertSuccess(await run(program, words, options), [program, ...words]).stdout;

/** @type {(...call: Parameters<typeof run>) => string} */
const succeedSync = (program, words, options) => assertSuccess(runSync(program, words, options), [program, ...words]).stdout;

/**
 * Parses output that has one JSON value on each line.
 * @type {(text: string) => any[]}
 */
const jsonLines = (text) => text.split('\n').filter(Boolean).map((line) => JSON.parse(line));

/**
 * Starts a server, which the caller must end. `log` collects what it prints.
 * @param {string} program
 * @param {string[]} words
 * @param {import('node:child_process').SpawnOptions} [options]
 */
function start(program, words, options) {
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'pipe'], ...options });
  const exited = once(child, 'exit');
  const server = {
    log: '',
    child,
    /** Resolves to the exit code and the signal. */
    exited,
    /** @param {NodeJS.Signals} signal */
    stop(signal) {
      child.kill(signal);
      return exited;
    },
    /** Ends the server as a crash would. */
    kill: () => server.stop('SIGKILL'),
    /**
     * Waits until the server is ready. It fails with the log if the server ends first, or at the timeout.
     * @param {string | (() => unknown)} probe The URL of a node, or a condition.
     */
    async ready(probe) {
      const isReady = typeof probe === 'string' ? async () => (await fetch(`${probe}/readyz`)).ok : probe;
      const status = () => child.exitCode ?? child.signalCode;
      await until(() => status() !== null || isReady(), { description: String(probe) }).catch((cause) => {
        throw new Error(`${program} did not become ready:\n${server.log}`, { cause });
      });
      assert.equal(status(), null, `${program} ended with ${status()}:\n${server.log}`);
    },
  };
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', (text) => void (server.log += text));
  return server;
}

module.exports = { BINARY, assertSuccess, jsonLines, run, runSync, start, succeed, succeedSync };
