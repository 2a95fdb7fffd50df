'use strict';
// The public Rust items of each recorded release are unchanged, and the comparison tells breaks from compatible changes.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, test } = require('node:test');
const { factsOf, presentIn, record } = require('./surface');

const RELEASES = ['0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0'];
const SOURCE = path.join(__dirname, '../../..');

const released = (release) => factsOf(fs.readFileSync(path.join(__dirname, `${release}.txt`), 'utf8'));
const without = (facts, others) => facts.filter((fact) => !others.has(fact));
const broken = (recorded, folder) => without(factsOf(recorded), presentIn(folder));

const present = presentIn(SOURCE);
for (const release of RELEASES) {
  test(`the public items of ${release} are unchanged`, () => {
    const missing = without(released(release), present);
    assert.ok(missing.length === 0, `programs written against ${release} depend on these, which were changed or removed:\n${missing.join('\n')}`);
  });
}

test('only the SDK has new public items', () => {
  const added = without(factsOf(record(SOURCE)), new Set(RELEASES.flatMap(released))).filter((fact) => !/^yunbase_client\b|^\S+ impl /.test(fact));
  assert.ok(added.length === 0, `make these private, or mark them with #[doc(hidden)]:\n${added.join('\n')}`);
});

const SAMPLE = {
  'Cargo.toml': 'members = ["node", "base"]',
  'node/Cargo.toml': 'name = "yunbase"',
  'node/src/lib.rs': 'pub mod all { pub use yunbase_base::*; }',
  'base/Cargo.toml': 'name = "yunbase-base"',
  'base/proto/a.proto': 'message Ping { string text = 1; }',
  'base/src/methods.rs': 'impl super::Open { pub fn get(&self, key: &str) -> io::Result<char> { Ok(\'}\') } }',
  'base/src/lib.rs': `mod methods;
    pub mod proto { tonic::include_proto!("a"); }
    #[derive(Clone, Debug)] pub struct Open { pub a: u8, }
    pub struct Closed { pub b: Map<u8, u8>, hidden: u8, }
    pub enum Fixed { One(u8), Two { c: u8 }, }
    #[non_exhaustive] pub enum Growing { First, }
    pub trait Store { fn put(&self); }
    pub const LIMIT: u32 = 1 << 4;
    macro_rules! counters { ($($name:ident),*) => { pub struct Counters { $(pub $name: u64,)* } }; }
    counters! { reads, writes }`,
};
const root = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-api-'));
after(() => fs.rmSync(root, { recursive: true }));

function sample(from = '', to = '') {
  assert.ok(Object.values(SAMPLE).some((text) => text.includes(from)), from);
  for (const [name, text] of Object.entries(SAMPLE)) {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), text.replace(from, to));
  }
  return root;
}

test('a breaking change is reported for its item', () => {
  for (const [item, from, to] of [
    ['Open', 'pub a: u8,', 'pub a: u8, pub z: u8'],
    ['Open', 'pub a: u8,', 'pub a: u8, z: u8'],
    ['Open', 'pub struct Open', '#[non_exhaustive] pub struct Open'],
    ['Open', 'Clone, ', ''],
    ['Open', 'key: &str', 'key: String'],
    ['Open', 'pub fn get', 'pub async fn get'],
    ['Open', 'pub fn get', 'pub(crate) fn get'],
    ['Closed', 'Map<u8, u8>', 'Map<u8, u16>'],
    ['Fixed', 'One(u8),', 'One(u8), Three,'],
    ['Fixed', 'c: u8', 'c: u8, z: u8'],
    ['Growing', 'First', 'Second'],
    ['Store', 'fn put(&self);', 'fn put(&self); fn sync(&self);'],
    ['LIMIT', 'pub const', '#[cfg(test)] pub const'],
    ['LIMIT', '::*', '::{proto, Open, Closed, Fixed, Growing, Store, Counters}'],
    ['Counters', 'reads,', 'reads, syncs,'],
    ['proto::Ping', 'text = 1;', 'text = 1; bool more = 2;'],
  ]) {
    assert.deepEqual(broken(record(sample()), sample(from, to)).map((fact) => fact.split(' ')[0]), [`yunbase::all::${item}`], `${from} to ${to}`);
  }
});

test('a compatible change is accepted', () => {
  for (const [from, to] of [
    ['hidden: u8,', 'other: u16, pub z: u8'],
    ['First,', 'First, Second'],
    ['Clone, ', 'Clone, Copy, '],
    ['fn put(&self);', 'fn put(&self); fn sync(&self) {}'],
    ['key: &str) -> io::', '\n mut name: &str,\n) -> std::io::'],
    ['pub const LIMIT: u32 = 1 << 4;', 'mod limits { pub const LIMIT: u32 = 16; } pub use self::limits::LIMIT;'],
  ]) {
    assert.deepEqual(broken(record(sample()), sample(from, to)), [], `${from} to ${to}`);
  }
});

test('a record omits hidden items', () => {
  const plain = record(sample());
  for (const [from, added] of [
    ['pub const', 'pub fn extra() {}'],
    ['pub const', 'pub mod extra { pub struct Inner; }'],
    ['pub fn get', '#[inline] pub fn extra(&self) {}'],
    ['fn put', 'fn extra(&self) {}'],
    ['First', 'Extra,'],
  ]) {
    assert.notEqual(record(sample(from, `${added} ${from}`)), plain, added);
    assert.equal(record(sample(from, `#[doc(hidden)] ${added} ${from}`)), plain, added);
  }
  assert.equal(record(sample('pub const', 'mod inner { #[doc(hidden)] pub struct Extra; } pub use inner::Extra; pub const')), plain);
});
