// Determines the cluster and the function that a folder refers to.
'use strict';

const fs = require('fs');
const path = require('path');
const vscode = require('vscode');
const { message } = require('./messages');

const DEV_DIRECTORY = '.yunbase';
const FUNCTION_FILES = ['index.js', 'package.json', 'config.json', 'scf_bootstrap'];
const PROJECT_FILES = ['project.config.json', 'yunbase.json', 'app.json'];
const HTTP_URL = /^https?:\/\//;

/**
 * @typedef {object} Project
 * @property {string} root The workspace folder, in which the CLI runs.
 * @property {string} cliPath Empty to search PATH.
 * @property {string} target
 * @property {string} env Empty for the CLI's default.
 */

/**
 * Lists `folder` and its ancestors, up to and including `last`.
 * @param {string} folder
 * @param {string} last
 * @returns {string[]}
 */
function ancestors(folder, last) {
  const parent = path.dirname(folder);
  return folder === last || parent === folder ? [folder] : [folder, ...ancestors(parent, last)];
}

/**
 * Another user's cluster, in a shared parent such as /tmp, must not receive the code.
 * @param {string} directory
 */
function isOwnCluster(directory) {
  const file = path.join(directory, 'dev.json');
  return fs.existsSync(file) && (!process.getuid || fs.statSync(file).uid === process.getuid());
}

/**
 * @param {vscode.Uri} uri A folder in the workspace.
 * @returns {Project}
 */
function projectOf(uri) {
  const workspace = vscode.workspace.getWorkspaceFolder(uri);
  if (!workspace) throw new Error(message('error.noWorkspace'));
  const root = workspace.uri.fsPath;
  const settings = vscode.workspace.getConfiguration('yunbase', uri);
  // `yunbase dev` followed by `yunbase init my-app` leaves the cluster next to the project.
  const nearest = ancestors(uri.fsPath, path.dirname(root)).map((folder) => path.join(folder, DEV_DIRECTORY)).find(isOwnCluster);
  const target = settings.get('target', '') || process.env.YUNBASE_TARGET || nearest || DEV_DIRECTORY;
  return { root, target, cliPath: settings.get('path', ''), env: settings.get('env', '') };
}

/**
 * Returns the name of the entry of `cloudbaserc.json` whose `dir` is `folder`. The CLI reports invalid files.
 * @param {string} projectFolder
 * @param {string} folder
 * @returns {string | undefined}
 */
function listedName(projectFolder, folder) {
  try {
    const text = fs.readFileSync(path.join(projectFolder, 'cloudbaserc.json'), 'utf8');
    /** @type {{name: string, dir?: string}[]} */
    const functions = JSON.parse(text.trim()).functions;
    const entry = functions.find(({ dir }) => dir && path.relative(path.resolve(projectFolder, dir), folder) === '');
    return entry && entry.name;
  } catch {
    return undefined;
  }
}

/**
 * @param {Project} project
 * @param {string} folder
 */
function functionName(project, folder) {
  const has = (/** @type {string} */ file) => fs.existsSync(path.join(folder, file));
  const listed = ancestors(folder, project.root).map((above) => listedName(above, folder)).find(Boolean);
  if (listed) return listed;
  if (!FUNCTION_FILES.some(has) || PROJECT_FILES.some(has)) throw new Error(message('error.notFunction', path.basename(folder)));
  return path.basename(folder);
}

/** @param {Project} project */
function consoleUrl({ root, target }) {
  let node = target.split(',')[0].trim();
  if (!HTTP_URL.test(node)) {
    const directory = path.resolve(root, target);
    try {
      node = JSON.parse(fs.readFileSync(path.join(directory, 'dev.json'), 'utf8')).http[0];
    } catch {
      node = '';
    }
    if (!HTTP_URL.test(node)) throw new Error(message('error.noCluster', directory));
  }
  return `${node.replace(/\/+$/, '')}/console/`;
}

module.exports = { consoleUrl, functionName, projectOf };
