'use strict';
// Most tests call as anonymous users, who are refused in a new environment. deploy/lib/gate/run-row opens its clusters in the same way.

/**
 * The commands that open an environment. Outside the step `shared-workers`, they also give each function processes of its own, and
 * keep the database from building indexes that a test does not expect.
 */
const OPEN_COMMANDS = [
  ['policy', 'preset', 'open'],
  ...(process.env.YUNBASE_TEST_SHARED ? [] : [['policy', 'set', 'shared_workers=false', 'auto_indexes=false']]),
];

module.exports = { OPEN_COMMANDS };
