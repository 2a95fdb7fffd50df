'use strict';
// yunbase.json: collections, indexes, rules and aliases are deployed with the functions.

const test = require('node:test');
const assert = require('node:assert/strict');
const path = require('node:path');
const { BINARY, succeedSync } = require('../lib/processes');
// These tests create environments, and the others rely on a cluster with only one.
require('../clients/js/own-cluster')({ portOffset: 960, count: 1 });
const { newEnvironment, write } = require('./deploy-kit');

const byDate = { name: 'by_date', keys: { done: 1, createdAt: -1 } };
const custom = { read: true, write: 'doc._openid == auth.openid' };
const hello = { 'project.config.json': { cloudfunctionRoot: 'cloud/' }, 'cloud/hello/index.js': 'exports.main = async () => 1' };
const changes = (rows) => rows.map(({ kind, name, change }) => `${kind} ${name}: ${change}`);
const collections = async (yunbase) => (await yunbase.ok('db', 'collection', 'list')).value.filter(({ name }) => !name.startsWith('_sys.'));
const rules = async (yunbase, name) => (await yunbase.ok('rules', 'get', name)).value;

test('the plan is shown, applied once, and drops nothing', async () => {
  const yunbase = await newEnvironment();
  const alias = `old-${yunbase.env}`;
  const posts = { rules: custom, indexes: [{ keys: { place: '2dsphere' } }, { keys: { slug: 1 }, unique: true }] };
  const file = { aliases: [alias], collections: { todos: { rules: 'ADMINWRITE', indexes: [byDate] }, posts }, files: { rules: 'PRIVATE' } };
  const folder = write({ ...hello, 'yunbase.json': file });
  const planned = await yunbase.ok('deploy', folder, '--dry-run');
  assert.deepEqual(changes(planned.value), [
    'collection todos: new', 'rules todos: new', 'index todos.by_date: new', 'collection posts: new', 'rules posts: new',
    'index posts.place_2dsphere: new', 'index posts.slug_1: new', 'rules _sys.files: changed', `alias ${alias}: new`, 'function hello: new',
  ]);
  assert.match(planned.stderr, /create collection todos[^]*build index by_date[^]*from READONLY to PRIVATE[^]*add alias[^]*deploy function hello/);
  assert.deepEqual(await collections(yunbase), []);
  assert.deepEqual(await rules(yunbase, '_sys.files'), { mode: 'READONLY' });
  assert.deepEqual((await yunbase.ok('env', 'alias', 'list')).value, []);

  assert.deepEqual(changes((await yunbase.ok('deploy', folder)).value), changes(planned.value));
  assert.equal(await yunbase.invoke('hello'), 1);
  assert.deepEqual(await rules(yunbase, 'posts'), { mode: 'CUSTOM', rule: custom });
  assert.deepEqual(await rules(yunbase, '_sys.files'), { mode: 'PRIVATE' });
  assert.deepEqual((await yunbase.ok('env', 'alias', 'list')).value, [{ alias }]);
  const [index] = (await yunbase.ok('db', 'index', 'list', 'todos')).value;
  assert.deepEqual([index.state, index.fields], ['ready', [{ path: 'done', direction: 1 }, { path: 'createdAt', direction: -1 }]]);
  const again = await yunbase.ok('deploy', folder);
  assert.deepEqual(changes(again.value), changes(planned.value).map((line) => line.replace(/: .*/, ': unchanged')));

  write({ 'yunbase.json': { collections: { todos: { rules: 'READONLY' } } } }, folder);
  await yunbase.ok('deploy', folder, '--only', 'hello');
  assert.deepEqual(await rules(yunbase, 'todos'), { mode: 'ADMINWRITE' });
  assert.deepEqual(changes((await yunbase.ok('deploy', path.join(folder, 'cloud'))).value), [
    'collection todos: unchanged', 'rules todos: changed', 'index todos.by_date: left alone', 'collection posts: left alone', 'function hello: unchanged',
  ]);
  assert.deepEqual(await rules(yunbase, 'todos'), { mode: 'READONLY' });
  assert.deepEqual((await collections(yunbase)).map(({ name, indexes }) => [name, indexes.length]), [['posts', 3], ['todos', 2]]);
});

test('the preset and the policy are applied once, and other overrides stay', async () => {
  const yunbase = await newEnvironment();
  const settings = async (...names) => {
    const { value } = await yunbase.ok('policy', 'show');
    return names.map((name) => value.find(({ setting }) => setting === name)?.value);
  };
  await yunbase.ok('policy', 'preset', 'open');
  await yunbase.ok('policy', 'set', 'sign_up=true');
  const folder = write({ ...hello, 'yunbase.json': { preset: 'production', policy: { 'invoke.hello': true, 'user.file_bytes': '1MiB' } } });
  const planned = await yunbase.ok('deploy', folder, '--dry-run');
  assert.deepEqual(changes(planned.value), ['policy production: changed', 'function hello: new']);
  assert.match(planned.stderr, /no anonymous users[^]*invoke\.hello = true/);
  assert.deepEqual(await settings('sign_in.anonymous', 'invoke.hello'), ['true', undefined]);

  await yunbase.ok('deploy', folder);
  assert.deepEqual(await settings('sign_in.anonymous', 'invoke.hello', 'user.file_bytes', 'sign_up'), ['false', 'true', '1048576', 'true']);
  assert.deepEqual(changes((await yunbase.ok('deploy', folder)).value), ['policy production: unchanged', 'function hello: unchanged']);
});

test('nothing changes when a part of the deploy is known to fail', async () => {
  const yunbase = await newEnvironment();
  const app = { 'project.config.json': {}, 'utils/index.js': '' };
  await yunbase.ok('deploy', write({ ...app, 'yunbase.json': { collections: { todos: { indexes: [byDate] } } } }));
  await yunbase.ok('db', 'insert', 'todos', '[{"title": "twice"}, {"title": "twice"}]');
  const withIndex = (index) => ({ 'yunbase.json': { collections: { fresh: {}, todos: { rules: 'READONLY', indexes: [index] } } } });
  for (const [files, status, message] of [
    [withIndex({ ...byDate, keys: { createdAt: -1, done: 1 } }), 5, /`collections.todos.indexes\[0\]`: index `by_date` exists with other keys/],
    [withIndex({ ...byDate, unique: true }), 5, /exists with other keys or options/],
    [withIndex({ keys: { title: 1 }, unique: true }), 5, /several documents have the key \["twice"\]/],
    [{ ...withIndex(byDate), 'cloud/empty/index.js': '' }, 2, /cannot deploy `empty`/],
  ]) {
    const refused = await yunbase.run('deploy', write({ ...hello, ...files }));
    assert.match(refused.stderr, message);
    assert.equal(refused.status, status);
  }
  assert.deepEqual((await collections(yunbase)).map(({ name, indexes }) => [name, indexes.length]), [['todos', 2]]);
  assert.deepEqual(await rules(yunbase, 'todos'), { mode: 'PRIVATE' });
  assert.deepEqual((await yunbase.ok('fn', 'list')).value, []);
  assert.deepEqual((await yunbase.ok('storage', 'ls', '-r')).value, [], 'no package stays behind');
});

test('a mistake in the file is named with its member', async () => {
  const yunbase = await newEnvironment();
  const todos = (declared) => ({ collections: { todos: declared } });
  for (const [file, message] of [
    [{ colections: {} }, /unknown field `colections`/],
    [{ httpPaths: 'short' }, /`httpPaths`: .*`full` or `relative`/],
    [{ preset: 'closed' }, /`preset`: .*`open` or `production`/],
    [{ policy: { signup: true } }, /`policy`: unknown policy setting `signup`/],
    [{ aliases: ['Not A Name'] }, /`aliases\[0\]`/],
    [{ files: { rules: 'PUBLIC' } }, /`files.rules`: expected READONLY/],
    [{ collections: { '_sys.users': {} } }, /`collections._sys.users`: .*reserved/],
    [todos({ rules: { read: 'doc.a ==' } }), /`collections.todos.rules`: rule `read`/],
    [todos({ indexes: [{ keys: { a: 1 }, unique: 'yes' }] }), /`collections.todos.indexes\[0\].unique`/],
    [todos({ indexes: [{ keys: { a: 2 } }] }), /`collections.todos.indexes\[0\]`: `keys.a` is 2/],
    [todos({ indexes: [{ keys: {} }] }), /`keys` must have 1 to/],
    [todos({ indexes: [byDate, byDate] }), /indexes\[1\]`: duplicate index name/],
    ['{"collections": {"a": {"rules": "ADMINONLY"}, "a": {}}}', /`collections`: duplicate member `a`/],
    ['{"collections": ', /is not valid JSON/],
  ]) {
    const folder = write({ ...hello, 'yunbase.json': file });
    const { status, stderr } = await yunbase.run('deploy', folder);
    assert.match(stderr, message);
    assert.ok(status === 2 && stderr.includes(path.join(folder, 'yunbase.json')), stderr);
  }
});

test('`dev --functions` applies the file of the project that the functions are in', () => {
  const folder = write({ 'yunbase.json': { collections: { todos: { rules: 'READONLY' } } }, 'server/fns/hello/index.js': 'exports.main = async () => 1' });
  const dir = path.join(folder, '.yunbase');
  const run = (...words) => succeedSync(BINARY, words);
  const port = Number(process.env.YUNBASE_TEST_PORT || 17600) + 870;
  try {
    run('dev', '--dir', dir, '--port', String(port), '--ephemeral', '--detach', '--functions', path.join(folder, 'server/fns'));
    assert.deepEqual(JSON.parse(run('rules', 'get', 'todos', '--target', dir)), { mode: 'READONLY' });
    assert.equal(run('fn', 'invoke', 'hello', '--target', dir).trim(), '1');
  } finally {
    run('dev', 'stop', '--dir', dir);
  }
});

test('the plan and doctor name the collections whose documents pages cannot read, until they have rules', async () => {
  const yunbase = await newEnvironment();
  const folder = write({ ...hello, 'yunbase.json': { collections: { goods: {}, news: {}, todos: {}, empty: {}, logs: { rules: 'ADMINONLY' } } } });
  await yunbase.ok('deploy', folder);
  const before = await yunbase.run('doctor');
  for (const name of ['goods', 'news', 'logs']) await yunbase.ok('db', 'insert', name, '{"title": "imported"}');
  await yunbase.ok('db', 'insert', 'todos', '{"_openid": "ann"}');
  const notes = ({ stderr }, about = '') => stderr.split('\n').filter((line) => line.includes(`${about}pages cannot read`));
  const note = /^[^\n]* in `goods`, `news`, because [^\n]*"goods": \{"rules": "ADMINONLY"\} to `collections` in yunbase\.json[^\n]*$/;
  assert.match(notes(await yunbase.ok('deploy', folder, '--dry-run')).join('\n'), note);
  const after = await yunbase.run('doctor');
  assert.match(notes(after, `${yunbase.env}: `).join('\n'), note);
  assert.deepEqual([after.status, after.stdout], [before.status, before.stdout]);

  write({ 'yunbase.json': { collections: { goods: { rules: 'ADMINWRITE' }, news: { rules: 'PRIVATE' } } } }, folder);
  assert.deepEqual(notes(await yunbase.ok('deploy', folder)), []);
  assert.deepEqual(notes(await yunbase.run('doctor'), `${yunbase.env}: `), []);
  assert.match((await yunbase.ok('deploy', folder)).stderr, /nothing to change/);
});

test('`functions` configures a function, which replaces its placeholder and keeps its secrets', async () => {
  const yunbase = await newEnvironment();
  await yunbase.ok('fn', 'deploy', path.join(write({ 'pay/index.js': 'exports.main = async () => 0' }), 'pay'));
  await yunbase.ok('fn', 'config', 'pay', '--secret', `TOKEN=@${path.join(write({ token: 'kept' }), 'token')}`);
  const pay = { timeout: 20, handler: 'index.pay', envVariables: { MODE: 'live' }, triggers: [{ name: 'nightly', type: 'timer', config: '0 0 3 * * * *' }] };
  const folder = write({
    ...hello,
    'cloud/pay/index.js': 'exports.pay = async () => [process.env.TOKEN, process.env.MODE]',
    'yunbase.json': { functions: { pay, absent: { timeout: 3 } } },
  });
  const refused = await yunbase.run('deploy', folder);
  assert.equal(refused.status, 4);
  assert.match(refused.stderr, /function `absent`[^]*remove the entry/);
  assert.equal(await yunbase.invoke('pay'), 0);

  const { value: rows } = await yunbase.ok('deploy', folder, '--only', 'pay');
  assert.deepEqual(rows.map((row) => [row.function, row.change, row.next_runs.length]), [['pay', 'code', 3]]);
  assert.deepEqual(await yunbase.invoke('pay'), ['kept', 'live']);
  assert.equal((await yunbase.ok('fn', 'deploy', path.join(folder, 'cloud/pay'))).value[0].change, 'unchanged');
  assert.deepEqual(changes((await yunbase.ok('deploy', folder, '--skip-broken')).value),
    ['function hello: new', 'function pay: unchanged', 'function absent: skipped']);
});
