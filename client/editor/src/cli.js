// Finds and runs the CLI. No shell is involved, so folder names and events are never interpreted.
'use strict';

const { spawn } = require('child_process');
const fs = require('fs');
const path = require('path');
const { message } = require('./messages');

/** The CLI prints its error last; the output channel has the rest. */
const STDERR_CHARS_MAX = 16384;
/** The script that a `.cmd` shim of npm, pnpm or Yarn runs, relative to the shim. */
const SHIM_SCRIPT = /"%~?dp0%?\\([^"]*launcher\.js)"/i;

/** @param {string} file */
function isExecutable(file) {
  try {
    fs.accessSync(file, fs.constants.X_OK);
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}

/**
 * Relative paths are ignored, because they could select a program from the workspace.
 * @param {string} configured The setting `yunbase.path`.
 */
function findCommand(configured) {
  const directories = (process.env.PATH || '').split(path.delimiter);
  const candidates = configured ? [configured] : directories.map((directory) => path.join(directory, 'yunbase'));
  for (const candidate of candidates.filter((file) => path.isAbsolute(file))) {
    const needsSuffix = process.platform === 'win32' && !path.extname(candidate);
    const found = (needsSuffix ? [`${candidate}.exe`, `${candidate}.cmd`] : [candidate]).find(isExecutable);
    if (found) return found;
  }
  throw new Error(message('error.noCli'));
}

/**
 * Returns the native binary behind a command. The npm package's launcher is bypassed: on Windows its shim needs a shell,
 * and on macOS it needs `node` in PATH, which DevTools does not inherit from the user's shell.
 * @param {string} command
 */
function findBinary(command) {
  let launcher = fs.realpathSync(command);
  if (/\.(cmd|bat)$/i.test(command)) {
    const script = SHIM_SCRIPT.exec(fs.readFileSync(command, 'utf8'));
    if (!script) throw new Error(message('error.noBinary', command));
    launcher = path.join(path.dirname(command), ...script[1].split('\\'));
  }
  if (path.basename(launcher) !== 'launcher.js') return command;

  // An emulated editor has another architecture than the npm that installed the package.
  for (const arch of [process.arch, 'x64', 'arm64']) {
    try {
      const paths = [path.dirname(fs.realpathSync(launcher))];
      const manifest = require.resolve(`@yunbase/${process.platform}-${arch}/package.json`, { paths });
      return path.join(path.dirname(manifest), 'bin', process.platform === 'win32' ? 'yunbase.exe' : 'yunbase');
    } catch {
      continue;
    }
  }
  throw new Error(message('error.noBinary', command));
}

/**
 * @typedef {object} Run
 * @property {Promise<boolean>} done True after success and false after `stop`. Rejects with the CLI's error.
 * @property {() => void} stop
 */

/**
 * @param {import('./project').Project} project
 * @param {string[]} args
 * @param {(text: string) => void} print Receives standard output and standard error.
 * @param {string} [input]
 * @returns {Run}
 */
function start(project, args, print, input = '') {
  const command = findCommand(project.cliPath);
  /** @type {NodeJS.ProcessEnv} */
  const env = { ...process.env, NO_COLOR: '1', YUNBASE_TARGET: project.target };
  if (project.env) env.YUNBASE_ENV = project.env;
  // A deploy may run npm, which is usually installed next to the command.
  if (process.platform !== 'win32') env.PATH = [env.PATH, path.dirname(command)].filter(Boolean).join(path.delimiter);

  const child = spawn(findBinary(command), args, { cwd: project.root, env, windowsHide: true });
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', print);
  child.stderr.setEncoding('utf8').on('data', (text) => {
    stderr = (stderr + text).slice(-STDERR_CHARS_MAX);
    print(text);
  });
  // The CLI may exit without reading its input. Its exit status then reports the failure.
  child.stdin.on('error', () => {}).end(input);

  const done = new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code, signal) => {
      if (code === 0 || child.killed) return resolve(code === 0 && !child.killed);
      const errors = stderr.split(/^error: /m).slice(1);
      reject(new Error((errors.pop() || message('error.exit', String(signal || code))).trim()));
    });
  });
  return { done, stop: () => child.kill() };
}

module.exports = { start };
