// eslint's recommended rules for CommonJS scripts that run on Node.js.
'use strict';

/** @type {(name: string) => any} The packages are installed outside the repository, where tsc does not look. */
const load = require;

module.exports = [
  load('@eslint/js').configs.recommended,
  { languageOptions: { sourceType: 'commonjs', globals: load('globals').node } },
];
