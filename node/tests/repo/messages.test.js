'use strict';
// No code may decide by the text of one of our error messages; it decides by the code or by a `FailureKind`. This finds the plain
// way to break that rule: a search in a value that is named `message`.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');

const ROOT = path.join(__dirname, '../../..');
const SOURCE = /^(node|client|consensus|chunkstore|jepsen-style-tests)\/.*\.(rs|tsx?|js)$/;
const NOT_PRODUCT = /\/(tests|dist|benches|examples)\/|(_tests?|\/tests)\.rs$|\.test\./;
const SEARCH = /\bmessage(\(\))?\s*\??\.(contains|starts_with|ends_with|strip_prefix|strip_suffix|r?split_once|r?find|includes|startsWith|endsWith|indexOf|match)\(|\.(test|exec)\((\w+\.)*message\)/;

const OF_OTHERS = "the text is another program's";
const DISPLAY = 'only changes how the message is shown';
const ASSERTION = 'a check of the chaos harness, which asserts the message';
/** The files that may search a message, and why. */
const ALLOWED = {
  'client/js/src/transport.ts': OF_OTHERS,
  'jepsen-style-tests/src/workload/index.rs': ASSERTION,
  'node/commands/cli/src/failure.rs': OF_OTHERS,
  'node/commands/cli/src/language/errors.rs': DISPLAY,
  'node/commands/cli/src/permission.rs': DISPLAY,
  'node/commands/migrate/src/plan.rs': DISPLAY,
  'node/commands/migrate/src/report/tasks.rs': DISPLAY,
  'node/common/router/src/forward/level5/failure.rs': 'translates for nodes below level 6',
  'node/protocols/json-api/src/cause/catalog.rs': DISPLAY,
  'node/services/wechat/src/pay/vendor_orders.rs': OF_OTHERS,
  'node/src/command/serve/raft_log.rs': OF_OTHERS,
  'node/workers/src/host.rs': OF_OTHERS,
  'node/workers/src/worker/js/advice.js': OF_OTHERS,
};

/** Whether a file searches a message outside its inline tests. */
const searches = (text) => SEARCH.test(text.split(/^#\[cfg\(test\)\]\nmod \w+ \{/m)[0]);

test('a search is found in Rust and JavaScript, but not in inline tests', () => {
  for (const text of ['failure.message.contains("a")', 'error\n  .message()\n  .starts_with(A)', 'error.message.includes("a")', '/a/.test(error.message)']) {
    assert.ok(searches(text), text);
  }
  assert.ok(!searches('#[cfg(test)]\nmod tests {\n  assert!(failure.message.contains("a"));\n}'));
});

test('only the listed files search a message', () => {
  const files = execFileSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).split('\0');
  const sources = files.filter((file) => SOURCE.test(file) && !NOT_PRODUCT.test(file) && fs.existsSync(path.join(ROOT, file)));
  const found = sources.filter((file) => searches(fs.readFileSync(path.join(ROOT, file), 'utf8')));
  assert.deepEqual(found, Object.keys(ALLOWED), 'decide by the code, or add a FailureKind; see node/common/base/src/failure_kind.rs');
});
