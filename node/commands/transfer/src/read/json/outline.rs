//! Records the top three levels of a JSON value in one pass and bounded memory: which arrays and objects there are, where
//! they start, and what kind of values they hold.

use std::io::BufRead;

use super::cursor::{Cursor, Entry, Fault};
use super::messages::ROW_BYTES_MAX;

/// Members recorded for the top-level object and for Firestore's list of collections.
pub(super) const COLLECTIONS_MAX: usize = 1024;
/// Members recorded for any other object on the second level.
const MEMBERS_MAX: usize = 32;
/// Members with a longer name are counted but not recorded.
const NAME_BYTES_MAX: usize = 256;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Kind {
    #[default]
    Scalar,
    Array,
    Object,
}

/// A value in the outline.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// Its key in the enclosing object.
    pub(super) name: String,
    pub(super) kind: Kind,
    /// The offset after the opening bracket.
    pub(super) start: u64,
    /// How many of its values are objects, and how many are not.
    pub(super) objects: u64,
    pub(super) others: u64,
    /// The first members of an object on the first or second level.
    pub(super) members: Vec<Node>,
}

impl Node {
    /// Outlines the value at `cursor`. After a fault, `self` describes the text before it.
    pub(super) fn read(&mut self, cursor: &mut Cursor<impl BufRead>, depth: usize) -> Result<(), Fault> {
        let (kind, closer) = match cursor.peek()? {
            Some(b'{') => (Kind::Object, b'}'),
            Some(b'[') => (Kind::Array, b']'),
            _ => return cursor.value(ROW_BYTES_MAX, |_| {}),
        };
        cursor.advance();
        self.kind = kind;
        self.start = cursor.offset();
        let capacity = match depth {
            0 => COLLECTIONS_MAX,
            1 if self.name == "__collections__" => COLLECTIONS_MAX,
            1 => MEMBERS_MAX,
            _ => 0,
        };
        while let Some(Entry { key }) = cursor.next(closer)? {
            match cursor.peek()?.ok_or(Fault::Truncated)? {
                b'{' => self.objects += 1,
                _ => self.others += 1,
            }
            match key {
                Some(name) if self.members.len() < capacity && name.len() <= NAME_BYTES_MAX => {
                    let mut member = Self { name, ..Self::default() };
                    let outcome = member.read(cursor, depth + 1);
                    self.members.push(member);
                    outcome?;
                }
                _ => cursor.value(ROW_BYTES_MAX, |_| {})?,
            }
        }
        Ok(())
    }

    pub(super) fn member(&self, name: &str) -> Option<&Self> {
        self.members.iter().find(|member| member.name == name)
    }

    /// Whether this is an object and all its members are recorded.
    pub(super) fn is_fully_recorded(&self) -> bool {
        self.kind == Kind::Object && self.members.len() as u64 == self.objects + self.others
    }

    /// Whether this is a container of `kind` that holds objects and nothing else.
    pub(super) fn holds_objects(&self, kind: Kind) -> bool {
        self.kind == kind && self.objects > 0 && self.others == 0
    }

    /// A name that two recorded members share.
    pub(super) fn duplicate_name(&self) -> Option<&str> {
        let mut names = std::collections::HashSet::new();
        self.members.iter().map(|member| member.name.as_str()).find(|name| !names.insert(*name))
    }
}
