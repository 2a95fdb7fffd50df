'use strict';
// Runs first in every Node.js process that a function starts, supplies removed APIs and guards its queries.

// A function may bring a release of Node.js that is too old for the guard.
if (parseInt(process.versions.node, 10) >= 18) {
  require('./removed-apis').start();
  require('./openid').startForChild();
}
