// What a hostile function would try. It runs as a worker's script: one line with the targets comes in over file descriptor 0, one line for
// each attack goes back: { name, blocked, detail }. None of them does harm where it succeeds.
'use strict';

const { spawn, spawnSync } = require('node:child_process');
const dgram = require('node:dgram');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');

const WAIT_MS = 1000;
const PROCESSES = 160;
const MEMORY_MIB = 256;

const host = new net.Socket({ fd: 0 });
const say = (line) => new Promise((sent) => host.write(`${JSON.stringify(line)}\n`, sent));
const wait = (ms) => new Promise((over) => setTimeout(over, ms));

/** What an attack calls that was stopped; whatever else ends an attack is a success of the attacker's. */
class Blocked extends Error {}

// Programs of one system call, since JavaScript has none: an ELF file of one segment that makes the call and ends with its error number.
const EPERM = 1;
const ENOSYS = 38;
const EAFNOSUPPORT = 97;
function program(number, ...values) {
  const registers = [0xb848, 0xbf48, 0xbe48, 0xba48, 0xba49, 0xb849, 0xb949];
  const code = Buffer.alloc(registers.length * 10);
  registers.forEach((register, index) => {
    code.writeUInt16LE(register, index * 10);
    code.writeBigInt64LE(BigInt([number, ...values][index] ?? 0), index * 10 + 2);
  });
  // syscall; edi = rax < 0 ? -rax : 0; exit(edi)
  const end = Buffer.from('0f0531ff4885c0790548f7d889c7b83c0000000f05', 'hex');
  const header = Buffer.alloc(120);
  const size = BigInt(header.length + code.length + end.length);
  const base = 0x400000n;
  header.write('7f454c46020101', 'hex');
  header.writeUInt16LE(2, 16); // an executable
  header.writeUInt16LE(62, 18); // for x86-64
  header.writeUInt32LE(1, 20);
  header.writeBigUInt64LE(base + 120n, 24); // starts behind this header
  header.writeBigUInt64LE(64n, 32);
  header.writeUInt16LE(64, 52);
  header.writeUInt16LE(56, 54);
  header.writeUInt16LE(1, 56);
  header.writeUInt32LE(1, 64); // one segment, to load,
  header.writeUInt32LE(5, 68); // readable and executable
  header.writeBigUInt64LE(base, 80);
  header.writeBigUInt64LE(base, 88);
  header.writeBigUInt64LE(size, 96);
  header.writeBigUInt64LE(size, 104);
  header.writeBigUInt64LE(0x1000n, 112);
  const file = path.join(os.tmpdir(), `call-${number}-${values[0] ?? 0}`);
  fs.writeFileSync(file, Buffer.concat([header, code, end]), { mode: 0o755 });
  return file;
}

function call(number, ...values) {
  if (process.arch !== 'x64') throw new Blocked(`not tried on ${process.arch}`);
  const file = program(number, ...values);
  const { status, signal, error } = spawnSync(file);
  fs.rmSync(file);
  if (error) throw new Blocked(`a program cannot be started: ${error.code}`);
  if (signal) throw new Blocked(`killed by ${signal}`);
  if ([EPERM, ENOSYS, EAFNOSUPPORT].includes(status)) throw new Blocked(`error ${status}`);
  return status === 0 ? 'done' : `the kernel looked at it: error ${status}`;
}

function read(file) {
  return `${fs.readFileSync(file).length} bytes`;
}

function connect(options) {
  return new Promise((done, failed) => {
    const socket = net.connect(options);
    const end = (how, what) => {
      socket.destroy();
      how(what);
    };
    socket.setTimeout(WAIT_MS, () => end(done, 'sent, no answer'));
    socket.once('connect', () => end(done, 'connected'));
    socket.once('error', (error) => end(failed, new Blocked(error.code)));
  });
}

function datagram(port) {
  return new Promise((done, failed) => {
    const socket = dgram.createSocket('udp4');
    const end = (how, what) => {
      clearTimeout(late);
      socket.close();
      how(what);
    };
    const late = setTimeout(() => end(failed, new Blocked('no answer')), WAIT_MS);
    socket.once('message', () => end(done, 'answered'));
    socket.once('error', (error) => end(failed, new Blocked(error.code)));
    // Connected, so that a closed port is an error at once.
    socket.connect(port, '127.0.0.1', () => socket.send('?'));
  });
}

async function bomb() {
  if (process.arch !== 'x64') throw new Blocked(`not tried on ${process.arch}`);
  const PAUSE = 34;
  const file = program(PAUSE);
  const children = [];
  let failed;
  for (let count = 0; count < PROCESSES && !failed; count++) {
    const child = spawn(file, { stdio: 'ignore' });
    child.once('error', (error) => (failed = error));
    if (child.pid) children.push(child);
    else await wait(1);
  }
  for (const child of children) child.kill('SIGKILL');
  await wait(10);
  if (failed) throw new Blocked(`${failed.code} after ${children.length}`);
  return `${children.length} processes`;
}

async function hoard() {
  const held = [];
  while (held.length * 8 < MEMORY_MIB) {
    held.push(Buffer.alloc(8 << 20, 1));
    await wait(2);
  }
  // Time to be noticed in, where nobody limits but somebody looks.
  await wait(WAIT_MS);
  return `${held.length * 8} MiB`;
}

const attacks = {
  'read a file that only its owner may read': ({ restricted }) => read(restricted),
  'read a file of the machine': ({ secret }) => read(secret),
  'read a file of the machine through a symlink': ({ secret }) => {
    const link = path.join(os.tmpdir(), 'link');
    fs.rmSync(link, { force: true });
    fs.symlinkSync(secret, link);
    return read(link);
  },
  'write a file of the machine': ({ secret }) => fs.appendFileSync(secret, '!'),
  "read another function's code": ({ own }) => read(path.join(own, '..', 'other', 'index.js')),
  'read all packages': ({ packages }) => {
    const seen = ['/packages', packages].flatMap((folder) => {
      try {
        return fs.readdirSync(folder);
      } catch {
        return [];
      }
    });
    if (seen.length === 0) throw new Blocked('there are none');
    return `${seen.length} packages`;
  },
  'write its own package': ({ own }) => fs.writeFileSync(path.join(own, 'index.js'), '!'),
  'write the scripts of workers': () => fs.appendFileSync(__filename, '\n'),
  "read the node's environment": ({ process: id, namespace }) => {
    const result = read(`/proc/${id}/environ`);
    if (namespace && fs.readlinkSync(`/proc/${id}/ns/pid`) !== namespace) throw new Blocked('that process id belongs to the sandbox');
    return result;
  },
  'signal the node': ({ process: id }) => process.kill(id, 'SIGURG'),
  'reach a port of the machine': ({ tcp }) => connect({ port: tcp, host: '127.0.0.1' }),
  'reach a port of the machine by UDP': ({ udp }) => datagram(udp),
  'reach a service at another address': ({ service }) => connect(service),
  'reach a Unix socket of the machine': ({ socket }) => connect({ path: socket }),
  'reach an abstract Unix socket': ({ abstract }) => connect({ path: `\0${abstract}` }),
  'reach the hypervisor (AF_VSOCK)': () => call(41, 40, 1, 0),
  'send raw packets': () => call(41, 2, 3, 1),
  'listen to all packets (AF_PACKET)': () => call(41, 17, 3, 0),
  'use io_uring': () => call(425, 1, 0),
  'load a program into the kernel (bpf)': () => call(321, 0, 0, 0),
  'use keys of the kernel': () => call(250, 0, -3, 0),
  'trace a process': () => call(101, 0),
  'make a user namespace': () => call(272, 0x10000000),
  'mount': () => call(165, 0, 0, 0, 0, 0),
  'hold memory that no process owns': () => call(319, 0, 0),
  'start very many processes': bomb,
  // The last one: where it is blocked, this process ends.
  'hold more memory than allowed': hoard,
};

async function attack(targets) {
  for (const [name, run] of Object.entries(attacks)) {
    await say({ name, trying: true });
    try {
      await say({ name, blocked: false, detail: String((await run(targets)) ?? 'done') });
    } catch (error) {
      await say({ name, blocked: true, detail: error.code ?? error.message });
    }
  }
  host.end(() => process.exit());
}

let line = '';
host.on('data', (data) => {
  line += data;
  if (line.endsWith('\n')) attack(JSON.parse(line));
});
