'use strict';
/*
 * Makes stack traces show the lines of `.ts` files instead of those of their compiled code. The source maps of Node.js go by path,
 * which is the same for all functions of a shared worker, so this goes by the digest of the code.
 */
const { createHash } = require('node:crypto');
const { SourceMap } = require('node:module');
const { endsWith } = require('./intrinsics');

/**
 * @typedef {object} Script
 * @property {string} code It ends with its source map.
 * @property {SourceMap} [map] Parsed for the first stack trace.
 */

const MAP_PREFIX = '//# sourceMappingURL=data:application/json;base64,';
// The function may replace it.
const { parse } = JSON;

/** @type {Map<string, WeakRef<Script>>} By the digest that V8 reports for a call site. */
const scripts = new Map();
const collected = new FinalizationRegistry((/** @type {string} */ key) => scripts.get(key)?.deref() ?? scripts.delete(key));

/** Maps the positions in `code` for as long as the result is kept. @param {string} code @returns {Script} */
function add(code) {
  const key = createHash('sha256').update(code).digest('hex');
  const known = scripts.get(key)?.deref();
  if (known !== undefined) return known;
  const script = { code };
  scripts.set(key, new WeakRef(script));
  collected.register(script, key);
  return script;
}

/** @param {Script} script */
function mapOf(script) {
  const [encoded] = script.code.slice(script.code.lastIndexOf(MAP_PREFIX) + MAP_PREFIX.length).split('\n');
  return (script.map ??= new SourceMap(parse(Buffer.from(encoded, 'base64').toString())));
}

/** @param {string} stack @param {NodeJS.CallSite[]} sites */
function mapped(stack, sites) {
  let [done, rest] = ['', stack];
  for (const site of sites) {
    const script = endsWith(site.getFileName() ?? '', '.ts') ? scripts.get(site.getScriptHash())?.deref() : undefined;
    if (script === undefined) continue;
    const [frame, line, column] = [`\n    at ${site}`, Number(site.getLineNumber()), Number(site.getColumnNumber())];
    const [at, entry] = [rest.indexOf(frame), mapOf(script).findEntry(line - 1, column - 1)];
    if (at < 0 || !('originalLine' in entry) || entry.originalLine === undefined) continue;
    done += rest.slice(0, at) + frame.replace(/:\d+:\d+(?=\)?$)/, `:${entry.originalLine + 1}:${entry.originalColumn + 1}`);
    rest = rest.slice(at + frame.length);
  }
  return done + rest;
}

function start() {
  const format = Error.prepareStackTrace;
  Error.prepareStackTrace = (error, sites) => (scripts.size === 0 ? format(error, sites) : mapped(format(error, sites), sites));
}

exports.add = add;
exports.start = start;
