// Counts a node's file descriptors by what they refer to, so that a report shows which kind grows.
'use strict';

const fs = require('node:fs');
const { treeOf } = require('../load/cpu');

/** @type {[kind: string, target: RegExp][]} The first match counts. */
const KINDS = [
  ['Deleted files', / \(deleted\)$/],
  ['RocksDB tables', /\.(sst|blob)$/],
  ['Other files', /^\//],
  ['Sockets', /^socket:/],
];

/** @param {string} target Of a link in /proc/PID/fd. */
const kindOf = (target) => KINDS.find(([, pattern]) => pattern.test(target))?.[0] ?? 'Pipes and event queues';

/** @param {number} pid */
const targetsOf = (pid) => fs.readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
  try {
    return [fs.readlinkSync(`/proc/${pid}/fd/${descriptor}`)];
  } catch {
    // It has been closed since the listing.
    return [];
  }
});

/** @param {number} node Its process id. */
function descriptorsByKind(node) {
  /** @type {Record<string, number>} */
  const counts = {};
  for (const { pid } of treeOf([node])) {
    for (const target of targetsOf(pid)) {
      const kind = pid === node ? kindOf(target) : 'In function workers';
      counts[kind] = (counts[kind] ?? 0) + 1;
    }
  }
  return counts;
}

module.exports = { descriptorsByKind, kindOf };
