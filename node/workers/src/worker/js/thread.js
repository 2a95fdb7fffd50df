'use strict';
// Runs first in every thread that a function starts, routes its connections and guards its queries.
const { getEnvironmentData } = require('node:worker_threads');
const { SETTINGS } = require('./children');

const settings = /** @type {import('./network').Settings | undefined} */ (getEnvironmentData(SETTINGS));
// A process that the thread forks inherits its arguments, but no settings.
if (settings !== undefined) {
  require('./removed-apis').start();
  require('./network').start(settings);
  require('./openid').startForThread();
}
