// Compiles WXML with WeChat's wcc, one view at a time, so that a broken file affects only the pages that use it.
'use strict';

const { existsSync, readFileSync } = require('node:fs');
const path = require('node:path');
const { packages } = require('./simulator');

const OUTPUT_BYTES_MAX = 64 << 20;
const REFERENCE = /<(?:import|include|wxs)\b[^>]*?\bsrc\s*=\s*["']([^"']+)["']|\brequire\(\s*["']([^"']+)["']\s*\)/g;

/** @type {true | undefined} The first view adds the methods of WXS to the built-in prototypes, which works only once. */
let wxsIsInstalled;

/**
 * Reads a view and every template and WXS module that it refers to.
 * @param {string} root
 * @param {string} file Relative to `root`.
 * @param {Map<string, string>} sources
 */
function readSources(root, file, sources = new Map()) {
  const source = readFileSync(path.join(root, file), 'utf8');
  sources.set(file, source);
  for (const [, element, required] of source.matchAll(REFERENCE)) {
    const target = element ?? required;
    const base = path.join(target.startsWith('/') ? '.' : path.dirname(file), target);
    const found = [base, `${base}.wxml`, `${base}.wxs`].find((name) => /\.wx(ml|s)$/.test(name) && existsSync(path.join(root, name)));
    if (found && !sources.has(found)) readSources(root, found, sources);
  }
  return sources;
}

/**
 * The simulator accepts only strings and integers as text, while a binding may yield any value.
 * @param {any} node
 * @returns {any}
 */
function withPlainText(node) {
  if (!node?.tag || !Array.isArray(node.children)) return String(node);
  return { ...node, children: node.children.map(withPlainText) };
}

/**
 * @param {string} root The folder of app.json.
 * @param {string} file A WXML file, relative to `root`.
 * @returns {{ render: (data: object) => object, tags: Set<string> }} The view, and the names of the elements in it.
 */
function compileView(root, file) {
  const sources = readSources(root, file);
  // Names in `wxsList` reach wcc unchanged. For `wxmlList` the package adds components, and misreads absolute paths.
  const wxsList = [...sources.keys()].map((name) => `./${name}`);
  const code = packages('miniprogram-compiler').wxmlToJs(root, { wxmlList: [], wxsList, maxBuffer: OUTPUT_BYTES_MAX });
  // The code keeps its state in these two globals. As parameters, they are private to this view.
  const render = new Function('__WXML_GLOBAL__', '$gwx', code)({ wxs_nf_init: wxsIsInstalled })(`./${file}`);
  wxsIsInstalled = true;
  const tags = [...sources.values()].flatMap((source) => [...source.matchAll(/<([\w-]+)/g)].map(([, tag]) => tag));
  return { render: (data) => withPlainText(render(data)), tags: new Set(tags) };
}

module.exports = { compileView };
