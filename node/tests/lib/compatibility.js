// The `compatibility` of a project from `yunbase init`, with which tests and benchmarks run what new projects get.
'use strict';

const fs = require('node:fs');

/** @type {string} */
const NEWEST = JSON.parse(fs.readFileSync(`${__dirname}/../../commands/project/src/init/sample/yunbase.json`, 'utf8')).policy.compatibility;

module.exports = { NEWEST };
