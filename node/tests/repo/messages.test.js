'use strict';
// No code may decide by the text of one of our messages; it decides by a code, a field or a `FailureKind`. This finds the plain
// ways to break that rule: a search in a value that is named like a message, and a search for a phrase or a comparison with one.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');

const ROOT = path.join(__dirname, '../../..');
const SOURCE = /^(node|client|consensus|chunkstore|jepsen-style-tests)\/.*\.(rs|tsx?|js)$|^deploy\/(.*\.(js|sh)|[^.]*)$/;
const NOT_PRODUCT = /\/(tests|dist|benches|examples)\/|(_tests?|\/tests)\.rs$|\.test\.|^deploy\/install\/(test|journey)/;

const MESSAGE = String.raw`\b(?:\w*_)?(?:message|errMsg|warning|reason|error|failure|refusal|problem|sentence|note|said|why|log|stderr)(?:\.to_string)?(?:\(\))?`;
const METHOD = String.raw`\s*\??\.(?:contains|(?:starts|ends)_with|strip_(?:prefix|suffix)|trim_(?:start|end)_matches|r?split(?:_once)?|r?find|includes|(?:starts|ends)With|indexOf|match|matchAll)\(`;
/** A string that begins with words, and has at least two. */
const PHRASE = String.raw`["'][\w :]*[a-z]{2} [a-z]`;
const CONSTANT = new RegExp(String.raw`\bconst ([A-Z_]+)(?:: &(?:'static )?str)? =\s*${PHRASE}`, 'g');

/** Returns a function that lists the searches in a source. It needs all `texts`, because a phrase may be defined far from its use. */
function searchIn(texts) {
  const constants = texts.flatMap((text) => [...text.matchAll(CONSTANT)].map(([, name]) => name));
  const phrase = String.raw`${PHRASE}|(?:\w+::)*(?<constant>${[...new Set(constants)].join('|')})\b`;
  const forms = [
    `${MESSAGE}${METHOD}`,
    String.raw`\.(?:test|exec)\((?:\w+\.)*${MESSAGE}\)`,
    String.raw`(?:${METHOD}|[!=]= )(?:${phrase})`,
    String.raw`\bgrep .*["'][^"'$\n]*[a-z]{2}[^"'\n]*["'] +"?[\w$/]*(?:log|progress|stderr)\b`,
  ];
  const search = new RegExp(forms.join('|'), 'g');
  // A file may have its own constant of the same name.
  const isShadowed = (text, name) => new RegExp(`const ${name}\\b`).test(text) && ![...text.matchAll(CONSTANT)].some(([, own]) => own === name);
  return (text) => [...text.matchAll(search)].filter(({ groups: { constant } }) => !constant || !isShadowed(text, constant));
}

const withoutTests = (text) => text.split(/^#\[cfg\(test\)\]\nmod \w+ \{/m)[0];

const OF_OTHERS = "the text is another program's";
const DISPLAY = 'only changes how the message is shown';
const STORED = 'release 0.6.0 stored the fact only in this text';
const NO_MESSAGE = 'the text is a code, a value or the content of a file';
/** The files that have such searches, how many, and why they are allowed. */
const ALLOWED = {
  'chunkstore/src/disk/marker.rs': [1, NO_MESSAGE],
  'chunkstore/src/index/rocks.rs': [1, OF_OTHERS],
  'client/editor/src/cli.js': [1, DISPLAY],
  'client/js/src/errors.ts': [1, OF_OTHERS],
  'client/js/src/liveness.ts': [1, OF_OTHERS],
  'client/js/src/proxied.ts': [1, OF_OTHERS],
  'client/js/src/task.ts': [1, OF_OTHERS],
  'client/js/src/transport.ts': [1, OF_OTHERS],
  'deploy/benchmarks/busy-day/phones.js': [1, NO_MESSAGE],
  'deploy/benchmarks/endurance/project.js': [1, OF_OTHERS],
  'deploy/benchmarks/endurance/report.js': [1, NO_MESSAGE],
  'deploy/benchmarks/grown-shop/indexes.js': [1, NO_MESSAGE],
  'deploy/benchmarks/suites/faults.js': [1, DISPLAY],
  'jepsen-style-tests/src/report/html.rs': [1, DISPLAY],
  'jepsen-style-tests/src/report/html/cycle.rs': [1, DISPLAY],
  'jepsen-style-tests/src/simulation/world.rs': [1, OF_OTHERS],
  'node/commands/cli/src/doctor/chinese.rs': [2, DISPLAY],
  'node/commands/cli/src/failure.rs': [2, OF_OTHERS],
  'node/commands/cli/src/import/checkpoint.rs': [1, NO_MESSAGE],
  'node/commands/cli/src/index_wait.rs': [1, NO_MESSAGE],
  'node/commands/cli/src/language/errors.rs': [1, DISPLAY],
  'node/commands/migrate/src/before_upload.rs': [1, NO_MESSAGE],
  'node/commands/migrate/src/hosting.rs': [1, OF_OTHERS],
  'node/commands/migrate/src/refusals.rs': [2, DISPLAY],
  'node/commands/migrate/src/report/tasks.rs': [2, DISPLAY],
  'node/commands/project/src/deploy/broken.rs': [1, DISPLAY],
  'node/commands/project/src/deploy/npm.rs': [4, OF_OTHERS],
  'node/commands/project/src/deploy/schema.rs': [1, NO_MESSAGE],
  'node/commands/project/src/init/sample/miniprogram/pages/shop/shop.js': [1, OF_OTHERS],
  'node/commands/pull/src/settings.rs': [1, OF_OTHERS],
  'node/console/src/pages/data/documents/import/write.ts': [1, NO_MESSAGE],
  'node/console/src/pages/data/explain/plan.ts': [1, NO_MESSAGE],
  'node/console/src/pages/data/indexes/BuildError.tsx': [1, NO_MESSAGE],
  'node/console/src/pages/data/rules/Verdict.tsx': [1, NO_MESSAGE],
  'node/console/src/pages/functions/logs/stack.ts': [1, DISPLAY],
  'node/protocols/json-api/src/cause/catalog.rs': [1, DISPLAY],
  'node/services/functions/src/offline.rs': [1, DISPLAY],
  'node/services/repository/src/recovery_file.rs': [1, NO_MESSAGE],
  'node/services/repository/src/repository.rs': [1, OF_OTHERS],
  'node/services/senders/src/email.rs': [1, OF_OTHERS],
  'node/services/wechat/src/pay/vendor_orders.rs': [1, OF_OTHERS],
  'node/services/wechat/src/records/old_reasons.rs': [3, STORED],
  'node/src/command/serve/raft_log.rs': [3, OF_OTHERS],
  'node/src/node/disk.rs': [1, OF_OTHERS],
  'node/workers/src/host.rs': [1, OF_OTHERS],
  'node/workers/src/probes.rs': [1, NO_MESSAGE],
  'node/workers/src/worker.rs': [1, OF_OTHERS],
  'node/workers/src/worker/js/addons.js': [1, OF_OTHERS],
  'node/workers/src/worker/js/advice.js': [3, OF_OTHERS],
  'node/workers/src/worker/js/instances.js': [1, DISPLAY],
};

test('each form of search is found, but not in inline tests', () => {
  const search = searchIn(['pub const MARK: &str = "failed to listen";', "export const PAUSED = 'the schedule is paused';"]);
  for (const text of [
    'error\n  .message()\n  .starts_with(A)',
    'warning.starts_with(A)',
    'notice.last_error.starts_with(A)',
    'error.to_string().contains(A)',
    'message.split_once(A)',
    'String::from_utf8_lossy(line).split_once(MARK)',
    'text.contains("is not stored")',
    'state.error === PAUSED',
    'sentence.matchAll(/a/g)',
    'error.stderr.includes("a")',
    '/a/.test(error.message)',
    `grep --quiet '^filled' "$work/progress"`,
  ]) {
    assert.equal(search(text).length, 1, text);
  }
  for (const text of ['error.code() == "SYS_ERR"', 'path.starts_with(ROOT)', '#[cfg(test)]\nmod tests {\n  assert!(message.contains("a"));\n}']) {
    assert.deepEqual(search(withoutTests(text)), [], text);
  }
});

test('only the listed files search a message', () => {
  const files = execFileSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).split('\0');
  const sources = files.filter((file) => SOURCE.test(file) && !NOT_PRODUCT.test(file) && fs.existsSync(path.join(ROOT, file)));
  const texts = sources.map((file) => withoutTests(fs.readFileSync(path.join(ROOT, file), 'utf8')));
  const search = searchIn(texts);
  const found = sources.map((file, at) => [file, search(texts[at]).length]).filter(([, count]) => count);
  const allowed = Object.entries(ALLOWED).map(([file, [count]]) => [file, count]);
  assert.deepEqual(Object.fromEntries(found), Object.fromEntries(allowed), 'decide by a code or a field, or add a FailureKind; see node/common/base/src/failure_kind.rs');
});
