'use strict';
// `yunbase mcp` with the official client.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const { createRequire } = require('node:module');
const path = require('node:path');
const { before, test } = require('node:test');
const { BINARY, succeedSync } = require('../lib/processes');
const { cli, createEnv, deploy, env, newName } = require('../clients/mini-program/client-harness');

const packages = createRequire(path.resolve(process.env.YUNBASE_DEBUGGING_DIR || __dirname, 'package.json'));
const { Client } = packages('@modelcontextprotocol/sdk/client/index.js');
const { StdioClientTransport } = packages('@modelcontextprotocol/sdk/client/stdio.js');

const WRITES = [
  ['create_collection', { collection: 'notes' }, /notes/],
  ['create_index', { collection: 'notes', fields: { n: -1 }, unique: true }, /n_-1/],
  ['set_rules', { collection: 'notes', mode: 'custom', rule: { read: 'doc.n > 1' } }, /doc\.n > 1/],
  ['change_documents', { script: 'db.collection("notes").add({data: {_id: "茶", n: 1}})' }, /"changed":1/],
  ['call_function', { function: 'echo', event: { n: 5 } }, /^{"n":5}/],
];

async function connect(t, ...flags) {
  const variables = typeof flags[0] === 'object' ? flags.shift() : {};
  const args = ['mcp', '--target', path.dirname(path.resolve(process.env.YUNBASE_DEV_JSON)), '--env', env, ...flags];
  const client = new Client({ name: 'test', version: '1' });
  await client.connect(new StdioClientTransport({ command: BINARY, args, env: variables }));
  t.after(() => client.close());
  const called = new Set();
  const call = async (name, members, pattern, isError = false) => {
    const result = await client.callTool({ name, arguments: members });
    called.add(name);
    assert.equal(result.isError, isError, result.content[0].text);
    assert.match(result.content[0].text, pattern);
    return result.content[0].text;
  };
  return { client, call, called, tools: (await client.listTools()).tools };
}

before(async () => {
  await createEnv();
  await deploy({ echo: '({ n, log }) => { if (log) console.log(log); if (!n) throw new Error("no n"); return { n }; }' });
});

test('with --allow-writes, every tool works', async (t) => {
  const { call, called, tools } = await connect(t, '--allow-writes');
  for (const step of WRITES) await call(...step);
  await call('call_function', { function: 'echo' }, /no n/, true);
  const failures = await call('failed_requests', {}, /FUNCTION_INVOCATION_FAILED/);
  const { request_id } = failures.split('\n').map((line) => JSON.parse(line)).find((span) => span.target === 'echo');
  await call('trace', { request_id }, /index\.js:1:/);
  await call('function_logs', { function: 'echo', errors: true }, /no n/);
  await call('list_functions', {}, /"echo"/);
  await call('list_collections', {}, /"notes"/);
  await call('list_indexes', { collection: 'notes' }, /n_-1/);
  await call('get_rules', { collection: 'notes' }, /doc\.n > 1/);
  await call('query', { script: 'db.collection("notes").get()' }, /^{"_id":"茶","n":1}$/);
  await call('test_rule', { collection: 'notes', action: 'read', before: { n: 2 } }, /"allowed":true/);
  await call('search_manual', { words: 'publishable keys visitors' }, /\[page web-sign-in]/);
  for (const section of ['start', 'guides', 'operate', 'reference']) {
    const folder = path.join(__dirname, '../../../docs', section);
    for (const file of fs.readdirSync(folder).filter((name) => name.endsWith('.md') && name !== 'benchmarks.md')) {
      await call('read_manual', { page: path.basename(file, '.md') }, /^# /);
    }
  }
  await call('read_manual', { page: 'changelog' }, /^# Changelog\n/);
  await call('read_manual', { page: 'functions#environment-variables-and-secrets' }, /^## Environment variables and secrets\n(?![^]*\n## )/);
  await call('read_manual', { page: 'zh-CN/payments#refunds' }, /^## 退款\n/);
  await call('read_manual', { page: 'functions#nothing' }, /has no section `nothing`/, true);
  await call('read_manual', { page: '#refunds' }, /names no page/, true);
  await call('read_manual', { page: 'database' }, /]\(database#transactions\)/);
  await call('read_manual', { page: 'zh-CN/monitoring' }, /]\(zh-CN\/alerts\)/);
  await call('read_manual', { page: 'rust-sdk' }, /]\(client\/examples\/transfer\.rs\)/);
  await call('read_manual', { page: 'client/examples/transfer.rs' }, /async fn main/);
  await call('read_manual', { page: 'contents' }, /]\(rust-sdk\)/);
  await call('read_manual', { page: 'architecture' }, /]\(internals\/functions\)/);
  await call('read_manual', { page: 'internals/functions' }, /]\(architecture#subsystems\)/);
  await call('read_manual', { page: 'zh-CN/first-app' }, /]\(zh-CN\/payments#/);
  await call('read_manual', { page: '../../Cargo.toml' }, /the manual has no page/, true);
  await call('search_manual', { words: '退款' }, /^\[page zh-CN\/payments]/);
  await call('read_manual', { page: 'zh-CN/payments' }, /^# 支付\n/);
  assert.deepEqual([...called].sort(), tools.map((tool) => tool.name).sort());
});

test('by default nothing can be written', async (t) => {
  const { call, tools } = await connect(t);
  assert.ok(tools.every((tool) => tool.annotations.readOnlyHint && !WRITES.some(([name]) => name === tool.name)));
  for (const [name, members] of WRITES) await call(name, members, /without --allow-writes/, true);
  await call('query', { script: 'db.collection("notes").where({}).remove()' }, /"would":"remove","documents_at_most":1/);
  await call('query', { script: 'db.collection("notes").aggregate().out("copy").end()' }, /dry run cannot|`out`/, true);
  await call('query', { script: 'db.collection("notes").where({}).remove()', yes: true }, /no parameter `yes`/, true);
  await call('query', { script: 'db.collection("notes").get()', user: '--yes' }, /no user has .* `--yes`/, true);
  await call('trace', { request_id: '--env=demo' }, /no trace of request `--env=demo`/, true);
  await call('test_rule', { collection: 'notes', action: 'read', before: '@file' }, /`before` must have the type object/, true);
  assert.deepEqual(await cli('db', 'count', 'notes'), [{ count: 1 }]);
  assert.deepEqual((await cli('db', 'collection', 'list')).map(({ name }) => name).filter((name) => !name.startsWith('_sys.')), ['notes']);
});

test('a query may begin with await and have an empty user', async (t) => {
  const { call } = await connect(t);
  await call('query', { script: 'await db.collection("notes").get()', user: '' }, /^{"_id":"茶","n":1}$/);
});

test('a long result has whole documents and their true count', async (t) => {
  const { call } = await connect(t, '--allow-writes');
  const data = Array.from({ length: 130 }, (_, n) => ({ _id: `${100 + n}`, text: '茶'.repeat(n < 129 ? 800 : 20000) }));
  await call('create_collection', { collection: 'long' }, /long/);
  await call('change_documents', { script: `db.collection("long").add(${JSON.stringify({ data })})` }, /"changed":130/);
  for (const limit of [20, 130]) {
    const script = `db.collection("long").orderBy("_id", "asc").limit(${limit}).get()`;
    const text = await call('query', { script }, /\nnote: showing 13 of \d+ documents,.*skip\(\)$/);
    assert.match(text, /^note: .*\b130 documents/m);
    assert.deepEqual(text.split('\n').filter((line) => !line.startsWith('note: ')).map((line) => JSON.parse(line)), data.slice(0, 13));
  }
  await call('query', { script: 'db.collection("long").doc("229").get()' }, /only a part of 1 of 1 .*field\(\)/);
});

test('of long logs, the latest calls are kept', async (t) => {
  const { call } = await connect(t, '--allow-writes');
  for (let n = 1; n <= 6; n++) await call('call_function', { function: 'echo', event: { n, log: `call${n} `.repeat(1200) } }, /"n"/);
  const text = await call('function_logs', { function: 'echo' }, /call6.*\nnote: showing 4 of \d+ calls/);
  assert.equal(text.split('\n').slice(0, -1).map((line) => JSON.parse(line)).length, 4);
});

test('the manual is offered as resources', async (t) => {
  const { client } = await connect(t);
  const { uri, title } = (await client.listResources()).resources.find(({ name }) => name === 'queries');
  assert.ok((await client.readResource({ uri })).contents[0].text.startsWith(`# ${title}\n`));
  await assert.rejects(client.readResource({ uri: 'yunbase://manual/../README' }), /no page/);
});

test('a server that began as an operator does not fall back to the key after a logout', async (t) => {
  const name = newName();
  const [{ password }] = await cli('operator', 'add', name, '--role', `viewer@${env}`);
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'mcp-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const variables = { YUNBASE_CREDENTIALS: path.join(folder, 'credentials') };
  const target = ['--target', path.dirname(path.resolve(process.env.YUNBASE_DEV_JSON))];
  const run = (...args) => succeedSync(BINARY, [...args, ...target], { env: { ...process.env, ...variables }, input: password });
  run('login', '--operator', name, '--password-file', '-');
  const { call } = await connect(t, variables);
  const query = { script: 'db.collection("notes").count()' };
  await call('query', query, /may not perform/, true);
  run('logout');
  await call('query', query, /is not signed in/, true);
  await cli('operator', 'remove', name);
});
