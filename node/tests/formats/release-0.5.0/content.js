'use strict';
// What the files of release 0.5.0 hold besides the contents of 0.4.0. All of it is in FUTURE_ENV.

/** The settings that `init` of this release writes. */
const SWITCHES = {
  shared_workers: 'true',
  auto_indexes: 'true',
  prefix_redirects: 'true',
  strict_callbacks: 'true',
  hold_connections: 'true',
  'env.result_bytes': String(4 * 2 ** 30),
};

/**
 * The collection `stock`, which is large enough for automatic indexes. The one on `shelf` was kept, and the one on `maker` dropped.
 * @type {object[]}
 */
const STOCK = [
  ...Array.from({ length: 1100 }, (_, number) => ({ _id: `item${1000 + number}`, shelf: `shelf${number}`, maker: `maker${number}` })),
  // An automatic index has a separate key range for arrays.
  { _id: 'set', shelf: ['shelf7', 'shelf8'] },
];
/** Added to `stock` between two full backups, so the later ones have it in a patch. */
const PATCHED = { _id: 'item1500a', shelf: 'shelf7' };

module.exports = { PATCHED, STOCK, SWITCHES };
