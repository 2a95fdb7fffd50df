'use strict';
/*
 * Passes Node.js's compile cache from one worker to the next, through the node. The cache is a folder, which exists in the worker's
 * own `/tmp` only while modules are loaded. Node.js checks each entry against its source, and ignores one that does not match.
 */
const fs = require('node:fs');
const { enableCompileCache, flushCompileCache, getCompileCacheDir } = require('node:module');
const v8 = require('node:v8');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const frames = load('./frames');

const FOLDER = '/tmp/.compile-cache';
/** Less code is compiled sooner than it is passed on. */
const BYTES_MIN = 64 << 10;

let isEnabled = false;
let bytesMax = 0;
/** @type {Buffer | undefined} What the node has sent for the modules that are loaded next; empty if it has nothing. */
let received;

/**
 * @param {boolean} hasOwnTmp
 * @param {number} frameBytesMax
 */
function start(hasOwnTmp, frameBytesMax) {
  isEnabled = hasOwnTmp;
  bytesMax = frameBytesMax;
}

/** @param {Buffer} payload */
function receive(payload) {
  received = Buffer.from(payload);
}

/** @param {() => void} step It only saves time, so its failure changes nothing. */
function attempt(step) {
  try {
    step();
  } catch {
    isEnabled = false;
  }
}

/** @param {string} folder */
function sendCode(folder) {
  flushCompileCache();
  const code = v8.serialize(fs.readdirSync(folder).map((name) => [name, fs.readFileSync(`${folder}/${name}`)]));
  if (code.length >= BYTES_MIN && code.length <= bytesMax) frames.send(frames.COMPILED, 0, code);
}

/** Provides the received code to the modules that are loaded next. Returns the function to call afterwards. */
function begin() {
  const code = received;
  received = undefined;
  if (!isEnabled || code === undefined) return () => {};
  const isKnown = code.length > 0;
  let folder = '';
  attempt(() => {
    enableCompileCache(FOLDER);
    folder = getCompileCacheDir() ?? '';
    fs.mkdirSync(folder, { recursive: true });
    for (const [name, bytes] of isKnown ? v8.deserialize(code) : []) fs.writeFileSync(`${folder}/${name}`, bytes);
  });
  return () => {
    if (!isKnown) attempt(() => sendCode(folder));
    attempt(() => fs.rmSync(FOLDER, { recursive: true, force: true }));
  };
}

module.exports = { begin, receive, start };
