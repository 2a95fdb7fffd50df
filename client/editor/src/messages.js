// Texts in the editor's language. They share the manifest's files, because `vscode.l10n` needs VS Code 1.73.
'use strict';

const vscode = require('vscode');

/** @type {Record<string, string>} */
const MESSAGES = require(`../package.nls${/^zh/i.test(vscode.env.language) ? '.zh-cn' : ''}.json`);

/**
 * @param {string} key
 * @param {string} [value] Replaces `{0}`.
 */
function message(key, value = '') {
  return MESSAGES[key].replace('{0}', () => value);
}

module.exports = { message };
