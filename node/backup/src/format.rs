//! The records of a repository and their paths. Records are bincode; variants are only ever appended.
//!
//! | path below `environments/ENV` | record |
//! |---|---|
//! | `backups/ID/base` | the collections of the full backup: a list of [`Collection`] |
//! | `backups/ID/log/AFTER-TO-KIND` | a segment: the [`Event`]s between two positions |
//! | `backups/ID/head` | [`Head`], written last; the only record that is ever replaced |
//! | `objects/XX/ID` | a page of [`Item`]s, a block of chunks, or settings; shared by all backups |
//! | `locks/NAME` | empty |

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use yunbase_docdb_core::Position;

/// The format that this release writes.
pub(crate) const VERSION: u32 = 1;

/// The name of an object.
pub(crate) type Id = [u8; 32];

/// An extent of a file or a package.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Content {
    pub(crate) id: Id,
    pub(crate) blocks: u32,
    /// Some of its chunks were lost in the cluster.
    pub(crate) is_lost: bool,
}

impl Content {
    pub(crate) fn block(&self, number: u32) -> Id {
        blake3::keyed_hash(&self.id, &number.to_be_bytes()).into()
    }

    pub(crate) fn all_blocks(self) -> impl Iterator<Item = Id> {
        (0..self.blocks).map(move |number| self.block(number))
    }
}

/// A document, and the content that it references.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) document: ByteBuf,
    pub(crate) contents: Vec<Content>,
}

impl Item {
    pub(crate) fn is_damaged(&self) -> bool {
        self.contents.iter().any(|content| content.is_lost)
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) id: Id,
    pub(crate) documents: u64,
    pub(crate) has_contents: bool,
    pub(crate) damaged_files: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Collection {
    pub(crate) name: String,
    pub(crate) definition: ByteBuf,
    pub(crate) pages: Vec<Page>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) position: Position,
    pub(crate) at_ms: i64,
    pub(crate) collection: String,
    pub(crate) kind: Kind,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Kind {
    Put(Item),
    /// With `{"": _id}`.
    Remove(ByteBuf),
    Create,
    Drop,
    Rename(String),
    Define(ByteBuf),
}

/// How far a backup reaches.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Head {
    /// The change log that the positions refer to.
    pub(crate) origin: String,
    /// Where the full backup began.
    pub(crate) start: Position,
    /// Where it ended. Every restore replays at least this far.
    pub(crate) consistent: Position,
    /// The end of the last segment.
    pub(crate) archived: Position,
    /// How far the log has been read. Changes of other environments advance it too.
    pub(crate) read: Position,
    /// The last position that is known not to split a transaction. No restore replays further.
    pub(crate) whole: Position,
    pub(crate) from_ms: i64,
    pub(crate) until_ms: i64,
    /// No more changes can be added.
    pub(crate) is_closed: bool,
    pub(crate) documents: u64,
    pub(crate) changes: u64,
    pub(crate) damaged_files: u64,
    /// The settings, each with the time from which it applied.
    pub(crate) settings: Vec<(i64, Id)>,
}

/// The name of a segment. Two leaders may write overlapping segments, which never replace each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub(crate) after: Position,
    pub(crate) to: Position,
    pub(crate) has_contents: bool,
}

impl Segment {
    pub(crate) fn name(&self) -> String {
        let text = |at: Position| format!("{:016x}{:08x}", at.log_index, at.op);
        let kind = if self.has_contents { "files" } else { "data" };
        format!("{}-{}-{kind}", text(self.after), text(self.to))
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        let position = |text: &str| {
            let (log_index, op) = text.split_at_checked(16)?;
            Some(Position {
                log_index: u64::from_str_radix(log_index, 16).ok()?,
                op: u32::from_str_radix(op, 16).ok()?,
            })
        };
        let mut parts = name.split('-');
        let segment = Self {
            after: position(parts.next()?)?,
            to: position(parts.next()?)?,
            has_contents: parts.next()? == "files",
        };
        (segment.name() == name).then_some(segment)
    }
}

pub(crate) fn encode(record: &impl Serialize) -> Vec<u8> {
    bincode::serialize(record).expect("records have no maps or sequences of unknown length")
}

pub(crate) fn folder(env: &str, name: &str) -> String {
    format!("environments/{env}/{name}")
}

pub(crate) fn object_path(env: &str, id: &Id) -> String {
    let name = hex::encode(id);
    folder(env, &format!("objects/{}/{name}", &name[..2]))
}
