'use strict';
// A node says at its start what its host lacks for functions. One node is restarted on imitations of such hosts.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, start, write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');

const site = new Site(24100);
const SERVICE = { INVOCATION_ID: '1' };
const CONTAINER = { KUBERNETES_SERVICE_HOST: 'imitated' };
const reader = path.dirname(write('reader/index.js', `exports.main = async () => {
  try { return require('fs').readFileSync(${JSON.stringify(site.settings.master_key_file)}, 'utf8'); } catch (error) { return error.code; }
};`));

const refusing = (calls) => ['python3', path.join(__dirname, 'refuse-calls.py'), calls];
/** Runs `setup` in namespaces of its own, so that it changes nothing on this machine. */
const after = (setup) => ['unshare', '--map-root-user', '--mount', 'sh', '-c', `${setup} && exec "$@"`, 'sh'];

function program(name, script) {
  const file = write(name, `#!/bin/sh\n${script}\n`);
  fs.chmodSync(file, 0o755);
  return file;
}

/** Restarts the node behind the command `wrapper`, and waits until it is ready. */
async function restart(wrapper, variables) {
  const [node] = site.nodes;
  await node.server.kill();
  const [first, ...words] = [...wrapper, BINARY, 'serve', '--config', node.config];
  node.server = start(first, words, variables);
  await node.server.ready(site.url);
}

/** Asserts that the node logs `check` without being asked, and that doctor finds just the `expected` checks of the host. */
async function reports(check, remedy, expected = [check, 'functions_unavailable']) {
  const { server } = site.nodes[0];
  await retry(async () => assert.match(server.log.split('\n').find((line) => line.includes(check)) ?? server.log, remedy));
  const { status, stdout } = await site.attempt(['doctor', '-o', 'json']);
  const findings = JSON.parse(stdout).filter((finding) => /^host_|^functions_/.test(finding.check));
  assert.deepEqual(findings.map((finding) => finding.check).sort(), expected.sort());
  assert.match(findings.find((finding) => finding.check === check).fix, remedy);
  assert.equal(status, 1);
}

before(() => site.bootstrap());

test('a host that lacks nothing gets no finding, and keeps no process of the probe', async () => {
  assert.deepEqual(await site.findings(/^host_|^functions_/), []);
  const tasks = `/proc/${site.nodes[0].server.child.pid}/task`;
  const children = () => fs.readdirSync(tasks).map((task) => fs.readFileSync(`${tasks}/${task}/children`, 'utf8')).join('');
  await retry(async () => assert.equal(children(), ''));
});

for (const call of ['pidfd_open', 'pidfd_send_signal']) {
  test(`a unit whose filter lacks ${call} is told to add a drop-in`, async () => {
    await restart(refusing(call), SERVICE);
    await reports('host_system_call_filter', /systemctl edit yunbase.*pidfd_open pidfd_send_signal/);
  });
}

test('user namespaces that are switched off get a file in /etc/sysctl.d, in Chinese too', async () => {
  await restart(after('echo 0 >/proc/sys/user/max_user_namespaces'));
  const remedy = /user\.max_user_namespaces=10000 >> \/etc\/sysctl\.d\//;
  await reports('host_user_namespaces', remedy);
  const { stdout } = await site.attempt(['doctor', '-o', 'table'], { LANG: 'zh_CN.UTF-8' });
  assert.match(stdout, /用户命名空间已关闭/);
  assert.match(stdout, remedy);
});

test('the restriction of AppArmor gets a profile', async () => {
  const restricted = 'mount -t tmpfs none /proc/sys/kernel && echo 1 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns';
  await restart([...after(`${restricted} && mount -t tmpfs none /proc/$$/attr`), ...refusing('mount')]);
  await reports('host_apparmor', /\/etc\/apparmor\.d\/yunbase|on the host/);
});

test('a kernel without seccomp filters is reported, and one that lacks only Landlock is not', async () => {
  await restart(refusing('seccomp,landlock'));
  await reports('host_no_seccomp', /CONFIG_SECCOMP_FILTER/, ['host_no_seccomp']);
});

test('an old Node.js is reported, and so is one that fails only in the sandbox', async () => {
  const old = program('old/node', 'echo v24.11.0');
  await restart([], { YUNBASE_FUNCTIONS_NODE: old });
  await reports('host_old_node', /yunbase fn setup --dir \//);

  // Doctor probes again, so it sees the replacement without a restart.
  program('old/node', '[ "$1" = --version ] && exec echo v26.1.0\nsleep 1; echo cannot open libicu.so >&2; exit 127');
  assert.match((await site.attempt(['doctor', '-o', 'jsonl'])).stdout, /"host_worker_fails".*exit status: 127.*libicu\.so/);
});

test('a missing Node.js and runtime are reported until they are installed', async () => {
  const runtime = path.join(scratch, 'runtime');
  await restart(['env', 'PATH=/absent'], { YUNBASE_FUNCTIONS_RUNTIME: runtime });
  await reports('host_no_node', /yunbase fn setup/, ['host_no_node', 'host_no_runtime', 'functions_unavailable']);
  fs.symlinkSync(process.env.YUNBASE_FUNCTIONS_RUNTIME, runtime);
  assert.deepEqual(await site.findings(/^host_|^functions_/), []);
});

test('in a default container, every deploy ends by saying that no function can run', async () => {
  await restart(refusing('user_namespaces'), CONTAINER);
  await reports('host_container', /seccomp\.json.*security_opt/);
  for (const change of ['new', 'unchanged']) {
    const { status, stdout, stderr } = await site.attempt(['fn', 'deploy', reader, '-o', 'json']);
    assert.equal(status, 0, stderr);
    assert.match(stderr, /warning: no node can run functions, so EVERY CALL WILL FAIL.*yunbase doctor.*\n$/);
    assert.deepEqual(JSON.parse(stdout).map((row) => [row.change, row.warning]), [[change, 'no node can run functions']]);
  }
});

test('isolation `process` without Landlock counts as `none`', async () => {
  const host = refusing('user_namespaces,landlock');
  await restart(host, { ...CONTAINER, YUNBASE_FUNCTIONS_ISOLATION: 'process' });
  await reports('host_no_landlock', /lsm=/, ['host_container', 'host_no_landlock', 'functions_unavailable']);
  const refused = await site.attempt(['fn', 'invoke', 'reader']);
  assert.notEqual(refused.status, 0);
  assert.match(refused.stderr, /provides isolation level `none`.*requires `process`/);

  await restart(host, { ...CONTAINER, YUNBASE_FUNCTIONS_ISOLATION: 'none' });
  assert.ok((await site.cli('fn', 'invoke', 'reader')).includes(fs.readFileSync(site.settings.master_key_file, 'utf8')));
  assert.deepEqual(await site.findings(/^host_/), ['host_container', 'host_no_landlock']);
});

test('functions run under a strict umask', async () => {
  await site.nodes[0].server.kill();
  fs.rmSync(path.join(site.nodes[0].data, 'functions'), { recursive: true });
  await restart(['sh', '-c', 'umask 077 && exec "$@"', 'sh']);
  await site.deploy({ masked: { source: 'exports.main = async () => "has run";' } });
  assert.match(await site.cli('fn', 'invoke', 'masked'), /has run/);
  await retry(async () => assert.match(await site.cli('status', '-o', 'json'), /"tried": ?[1-9]/));
  assert.doesNotMatch(site.nodes[0].server.log, /self-test/);
  assert.deepEqual(await site.findings(/^host_|^functions_/), []);
});
