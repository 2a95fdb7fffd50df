'use strict';
// Follows docs/operate/recovery.md: runs the commands of a section as they are written there.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { codeOf } = require('../../lib/pages');
const { run, scratch, write } = require('../../lib/programs');
const { BINARY } = require('../../lib/processes');

/** @typedef {import('../../lib/operator').Site} Site */
/** @typedef {import('../../lib/cluster').Node} Node */

const ROOT = path.join(__dirname, '../../../..');
const PAGES = ['operate/recovery.md', 'zh-CN/operate/recovery.md'];
const PASSPHRASE = 'a passphrase for the safe';
/** Where the page's commands, which run in the scratch folder, have the file. */
const FILE = path.join(scratch, 'shop.recovery');
const SAMPLE = path.join(ROOT, 'deploy/install/yunbase.toml');

/**
 * The commands in the code block of a section, one a line.
 * @param {string} page
 * @param {string} anchor
 */
const commandsOf = (page, anchor) => codeOf(`${page}#${anchor}`)[0].split('\n');

/**
 * Runs commands that must succeed, and returns what they print on standard error. `apt` installs the package's configuration
 * as that of `node`, and `systemctl` only notes its arguments.
 * @param {string[]} commands
 * @param {Node} node
 * @param {NodeJS.ProcessEnv} variables
 */
async function shell(commands, node, variables) {
  const programs = {
    yunbase: `PATH='${process.env.PATH}' exec '${BINARY}' "$@"`,
    apt: `[ "$1" = update ] || install -D -m 644 '${SAMPLE}' '${node.config}'`,
    systemctl: 'echo "systemctl $*" >&2',
  };
  for (const [name, body] of Object.entries(programs)) fs.chmodSync(write(`bin/${name}`, `#!/bin/sh\n${body}\n`), 0o755);
  const env = { PATH: `${path.join(scratch, 'bin')}:${process.env.PATH}`, YUNBASE_RECOVERY_PASSPHRASE: PASSPHRASE, ...variables };
  const { status, stderr } = await run('sh', ['-ec', commands.join('\n')], { env });
  assert.equal(status, 0, stderr);
  return stderr;
}

/**
 * Saves the recovery file of a site's first node. The site's variables must name the repository, unless the file exists.
 * @param {string} page
 * @param {Site} site
 */
function saveByPage(page, site) {
  return shell(commandsOf(page, 'saving-the-file'), site.nodes[0], { ...site.variables, YUNBASE_CONFIG: site.nodes[0].config });
}

/**
 * Kills all nodes of a site, and deletes their data, their configuration and their keys.
 * @param {Site} site
 */
async function destroy(site) {
  await Promise.all(site.nodes.map(({ server }) => server.kill()));
  fs.rmSync(path.dirname(site.nodes[0].config), { recursive: true });
}

/**
 * Recovers a destroyed site with nothing but the file and its passphrase, and waits until its first node serves.
 * @param {string} page
 * @param {Site} site
 * @returns {Promise<string>} What the commands have printed.
 */
async function recoverByPage(page, site) {
  const commands = commandsOf(page, 'recovering');
  assert.ok(commands.length <= 3, `${page} needs ${commands.length} commands`);
  const said = await shell(commands, site.nodes[0], {});
  assert.match(said, /systemctl enable --now yunbase\n$/);
  site.nodes.length = 1;
  await site.restart(site.nodes[0]);
  return said;
}

module.exports = { FILE, PAGES, PASSPHRASE, SAMPLE, commandsOf, destroy, recoverByPage, saveByPage };
