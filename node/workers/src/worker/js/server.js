'use strict';
/*
 * Starts the server of an HTTP function, as a child of the worker, and ends the worker with it.
 *
 * `scf_bootstrap` names interpreters by the vendor's paths, such as /var/lang/node18/bin/node. These are replaced in its text, which
 * works with every kind of sandbox, and also for a script that Windows has saved without the permission to run it.
 */
const { spawn } = require('node:child_process');
const fs = require('node:fs');
const net = require('node:net');
const path = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');
const windows = require('./windows');

/**
 * @typedef {object} Machine What the node has told the worker before it had a function.
 * @property {import('./network').Settings} network
 * @property {object | null} preload
 * @property {string | null} python
 *
 * @typedef {object} Assignment
 * @property {string} folder
 * @property {{port: number, variables: Record<string, string>}} server
 */

const SCRIPT = 'scf_bootstrap';
const VENDOR_PORT = 9000;
/** Below the 30 seconds that the node waits, so that this more precise error comes first. */
const START_MS_MAX = 25_000;
const POLL_MS = 10;

/**
 * The program and arguments that run the script.
 * @param {string} file
 * @param {string | null} python
 * @param {number} port
 * @param {Record<string, string | undefined>} env
 * @returns {[string, string[]]}
 */
function commandOf(file, python, port, env) {
  const original = fs.readFileSync(file, 'utf8').replace(/^\uFEFF/, '');
  const shell = /^#!.*\b(bash|sh)\b/.exec(original)?.[1];
  const interpreter = () => {
    if (python !== null && fs.existsSync(python)) return python;
    throw new Error(`${SCRIPT} needs Python; set functions_python on each node to the absolute path of an interpreter`);
  };
  if (process.platform === 'win32') {
    const named = /^#!.*\b(node|python)/.exec(original)?.[1];
    if (original.startsWith('\x7fELF')) throw new Error(`${SCRIPT} is a Linux program, which Windows cannot run`);
    return windows.commandWithoutShell(named ? `${named} ${SCRIPT}` : original.replace(/\b9000\b/g, String(port)), env, interpreter);
  }
  // A shell would split a path with spaces. Its folder is in the PATH.
  /** @param {string} program */
  const word = (program) => (/[\s'"$&()]/.test(program) ? path.basename(program) : program);
  if (original.startsWith('\x7fELF') || (original.startsWith('#!') && !shell)) return [file, []];
  const text = original
    .replaceAll('\r\n', '\n')
    .replace(/\/var\/lang\/node\w*\/bin\/node\b/g, () => word(process.execPath))
    .replace(/\/var\/lang\/python[\w.]*\/bin\/python[\d.]*/g, () => word(interpreter()))
    .replace(/\b9000\b/g, String(port));
  return [shell !== 'sh' && fs.existsSync('/bin/bash') ? '/bin/bash' : '/bin/sh', ['-c', text, file]];
}

/**
 * @param {Machine} machine
 * @param {Assignment} assignment
 */
function variablesOf({ network, preload, python }, { server }) {
  const usual = (process.env.PATH ?? '').split(path.delimiter);
  const programs = [process.execPath, python].flatMap((program) => (program ? [path.dirname(program)] : []));
  const options = [...process.execArgv, `--require=${JSON.stringify(path.join(__dirname, 'server-node.js'))}`];
  return {
    PYTHONUNBUFFERED: '1',
    ...process.env,
    ...server.variables,
    PATH: [...programs.filter((folder) => !usual.includes(folder)), ...usual].join(path.delimiter),
    PORT: String(server.port),
    NODE_OPTIONS: [...options, process.env.NODE_OPTIONS ?? ''].join(' '),
    // Node.js processes are routed like a worker instead.
    NODE_USE_ENV_PROXY: '0',
    YUNBASE_SERVER: JSON.stringify({ network, preload, port: server.port }),
  };
}

/**
 * @param {number} port
 * @returns {Promise<boolean>}
 */
const isListening = (port) => new Promise((resolve) => {
  const socket = net.connect(port, '127.0.0.1');
  socket.on('error', () => resolve(false)).on('connect', () => {
    socket.destroy();
    resolve(true);
  });
});

/**
 * Resolves once the server accepts connections.
 * @param {Machine} machine
 * @param {Assignment} assignment
 */
async function start(machine, assignment) {
  const { port } = assignment.server;
  const env = variablesOf(machine, assignment);
  const command = commandOf(path.join(assignment.folder, SCRIPT), machine.python, port, env);
  windows.provideTmp(assignment.folder);
  const child = spawn(...command, { env, stdio: ['ignore', 1, 2] });
  const where = port === VENDOR_PORT ? `port ${port}` : 'the port in the variable PORT';
  /** @type {string | undefined} */
  let problem;
  child.on('error', (error) => (problem = `${SCRIPT} cannot be started (${error.message}); check that it is executable`));
  child.on('exit', (code, signal) => (problem = `${SCRIPT} ended with ${signal ?? `status ${code}`} instead of listening on ${where}`));
  for (const until = Date.now() + START_MS_MAX; !(await isListening(port)) || problem; await pause(POLL_MS)) {
    if (problem) throw new Error(problem);
    if (Date.now() > until) throw new Error(`${SCRIPT} did not listen on ${where} within ${START_MS_MAX / 1000} s`);
  }
  child.on('exit', (code) => process.exit(code ?? 1));
}

module.exports = { start };
