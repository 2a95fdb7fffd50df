// Loads WeChat's component simulator into this process, on a jsdom document. All phones share it.
'use strict';

const { createRequire } = require('node:module');
const path = require('node:path');

/** @type {(name: string) => any} Loads one of the packages of package.json. */
const packages = createRequire(path.resolve(process.env.YUNBASE_MINI_PROGRAM_DIR || path.dirname(__dirname), 'package.json'));

const { window } = new (packages('jsdom').JSDOM)('<!doctype html><body></body>');
// Code compiled by wcc reports which nodes are loops and conditions only to this version of the view engine.
window.__webview_engine_version__ = 0.02;
Object.assign(globalThis, { window, document: window.document });

const simulate = packages('miniprogram-simulate');
/** The component system below the simulator. */
const exparser = packages('miniprogram-exparser');

/** @type {Record<string, any>} The simulator's `wx`, whose calls succeed with fixed answers and have no effect. */
const inertWx = Reflect.get(globalThis, 'wx');
for (const name of ['wx', 'Component', 'Behavior']) Reflect.deleteProperty(globalThis, name);

module.exports = { document: window.document, exparser, inertWx, packages, simulate };
