#!/usr/bin/env node
// The `yunbase` command of the npm package. It runs the binary in the optional package for this platform.
'use strict';

const { spawn } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const NODE_MAJOR_MIN = 26;
const IS_WINDOWS = process.platform === 'win32';
/** @type {NodeJS.Signals[]} */
const SIGNALS = IS_WINDOWS ? ['SIGINT', 'SIGBREAK'] : ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'];

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  fs.writeSync(process.stderr.fd, `error: ${message}\n`);
  process.exit(1);
}

/**
 * @param {string} directory
 * @returns {{version: string, optionalDependencies?: Record<string, string>}}
 */
function readManifest(directory) {
  return JSON.parse(fs.readFileSync(path.join(directory, 'package.json'), 'utf8'));
}

/** @returns {string} The path of the binary for this platform. */
function findBinary() {
  const { version, optionalDependencies = {} } = readManifest(__dirname);
  const platform = `${process.platform}-${process.arch}`;
  const name = `@yunbase/${platform}`;
  if (!(name in optionalDependencies)) {
    const supported = Object.keys(optionalDependencies).map((other) => other.split('/')[1]);
    fail(`yunbase has no binary for ${platform}; the supported platforms are ${supported.join(', ')}`);
  }

  const remedy = `install yunbase again together with yunbase-${platform}-${version}.tgz, and without --omit=optional`;
  let directory;
  try {
    directory = path.dirname(require.resolve(`${name}/package.json`));
  } catch {
    fail(`the optional package ${name} is not installed; ${remedy}`);
  }
  const installed = readManifest(directory).version;
  if (installed !== version) fail(`${name} has version ${installed} instead of ${version}; ${remedy}`);
  return path.join(directory, 'bin', IS_WINDOWS ? 'yunbase.exe' : 'yunbase');
}

/**
 * Runs the binary with the arguments and standard streams of this process, and exits as it does.
 * @param {string} binary
 */
function run(binary) {
  // Registered first, so that an early signal cannot leave the binary running alone.
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      // A Windows console sends Ctrl-C to the binary too, and kill() would end it before it has cleaned up.
      if (!IS_WINDOWS) child.kill(signal);
    });
  }
  // `yunbase dev` stops when this process is killed. On Windows, Node.js ends its children by itself.
  const env = { ...process.env, YUNBASE_LAUNCHER_PID: String(process.pid) };
  const child = spawn(binary, process.argv.slice(2), { stdio: 'inherit', env });
  child.on('error', (/** @type {NodeJS.ErrnoException} */ error) => {
    const lacksLoader = process.platform === 'linux' && error.code === 'ENOENT' && fs.existsSync(binary);
    fail(`cannot run ${binary}: ${error.code}; ${lacksLoader ? 'it needs a system with glibc' : 'install yunbase again'}`);
  });
  child.on('exit', (code, signal) => {
    if (!signal) process.exit(code);
    // The shell's convention, for signals that Node.js ignores, such as SIGPIPE.
    process.exitCode = 128 + os.constants.signals[signal];
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

// npm only warns about `engines`.
if (parseInt(process.versions.node, 10) < NODE_MAJOR_MIN) {
  fail(`yunbase needs Node.js ${NODE_MAJOR_MIN} or later, but this is ${process.versions.node}; install it from https://nodejs.org`);
}
run(findBinary());
