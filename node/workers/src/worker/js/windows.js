'use strict';
// What functions that were written for Linux need on Windows: `/tmp`, and a way to run `scf_bootstrap` without a shell.
const fs = require('node:fs');
const path = require('node:path');

/** A word of a command: quoted and unquoted parts without spaces between them. */
const WORD = /(?:"[^"]*"|'[^']*'|[^\s"'])+/g;
const ASSIGNMENT = /^([A-Za-z_]\w*)=(.*)$/s;
/** Lines that change nothing here. The server starts in the function's folder. */
const IGNORED = /^(#.*|set -\w+( pipefail)?|cd (\/var\/user\/?|"?\$\(dirname "?\$0"?\)"?))?$/;

/**
 * Creates `\tmp` on the drive of a function whose source names `/tmp`, because that is what the path means on Windows.
 * @param {string} folder The function's package.
 */
function provideTmp(folder) {
  if (process.platform !== 'win32') return;
  const tmp = path.resolve(folder, '/tmp');
  try {
    if (!fs.existsSync(tmp) && require('./sources').mentions(folder, /['"`]\/tmp\b/)) fs.mkdirSync(tmp);
  } catch {
    // The function gets an error that names the path when it uses it.
  }
}

/**
 * The words of a line after a shell's expansion, or `undefined` if it needs more than quotes and variables.
 * @param {string} line
 * @param {Record<string, string | undefined>} variables
 */
function wordsOf(line, variables) {
  const words = line.match(WORD) ?? [];
  const comment = words.findIndex((word) => word.startsWith('#'));
  if (comment >= 0) words.length = comment;
  const expandable = words.join(' ').replace(/("[^"]*")|'[^']*'/g, '$1');
  if (/[`\\]|\$(?![A-Za-z_]|\{\w+(:-[\w.]*)?\})/.test(expandable) || /[|&;<>()*?]/.test(expandable.replace(/"[^"]*"/g, ''))) return undefined;
  /** @param {string} text */
  const expand = (text) => text.replace(/\$(?:(\w+)|\{(\w+)(?::-([\w.]*))?\})/g, (_, bare, braced, fallback) => variables[bare ?? braced] || (fallback ?? ''));
  return words.map((word) => word.replace(/"([^"]*)"|'([^']*)'|([^"']+)/g, (_, double, single, bare) => single ?? expand(double ?? bare)));
}

/**
 * The command of a script that sets variables and then starts Node.js or Python. Throws for any other script.
 * @param {string} text
 * @param {Record<string, string | undefined>} env Receives the variables that the script sets.
 * @param {() => string} python
 * @returns {[string, string[]]}
 */
function commandWithoutShell(text, env, python) {
  const lines = text.replace(/\\\r?\n/g, '').split('\n').map((line) => line.trim()).filter((line) => !IGNORED.test(line));
  /** @param {string} what */
  const refusal = (what) => new Error(`scf_bootstrap ${what}; Windows has no shell for it, so it may only set variables and end with "node FILE" or "python FILE"`);
  for (const [index, line] of lines.entries()) {
    const words = wordsOf(line.replace(/^export\s+/, ''), env);
    if (words === undefined) throw refusal(`has the line "${line}"`);
    for (let match; (match = ASSIGNMENT.exec(words[0] ?? '')); words.shift()) {
      env[match[1]] = match[1].endsWith('PATH') ? match[2].replace(/(?<!(^|[:;])[A-Za-z]):/g, ';') : match[2];
    }
    if (words.length === 0) continue;
    const [program = '', ...given] = words[0] === 'exec' ? words.slice(1) : words;
    const name = /(?:^|\/)(node|python)[\d.]*$/.exec(program)?.[1];
    if (name === undefined || index < lines.length - 1) throw refusal(`has the line "${line}"`);
    return [name === 'node' ? process.execPath : python(), given.map((word) => word.replace(/^\/var\/user\//, './'))];
  }
  throw refusal('starts no program');
}

module.exports = { commandWithoutShell, provideTmp };
