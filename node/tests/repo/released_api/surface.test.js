'use strict';
// The released public items of the Rust SDK are unchanged, and the comparison tells breaks from compatible changes.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, test } = require('node:test');
const { factsOf, presentIn, record } = require('./surface');

const RELEASE = '0.7.0';
const SOURCE = path.join(__dirname, '../../../..');

function broken(recorded, folder) {
  const present = presentIn(folder);
  return factsOf(recorded).filter((fact) => !present.has(fact));
}

test(`the public items of the SDK ${RELEASE} are unchanged`, () => {
  const missing = broken(fs.readFileSync(path.join(__dirname, `${RELEASE}.txt`), 'utf8'), SOURCE);
  assert.ok(missing.length === 0, `programs written against ${RELEASE} depend on these, which were changed or removed:\n${missing.join('\n')}`);
});

const SAMPLE = {
  'client/Cargo.toml': 'name = "yunbase-client"',
  'client/src/lib.rs': 'pub mod all { pub use yunbase_protocol::*; }',
  'client/proto/Cargo.toml': 'name = "yunbase-protocol"',
  'client/proto/a.proto': 'message Ping { string text = 1; }',
  'client/proto/src/methods.rs': 'impl super::Open { pub fn get(&self, key: &str) -> io::Result<char> { Ok(\'}\') } }',
  'client/proto/src/lib.rs': `mod methods;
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
    assert.deepEqual(broken(record(sample()), sample(from, to)).map((fact) => fact.split(' ')[0]), [`yunbase_client::all::${item}`], `${from} to ${to}`);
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
