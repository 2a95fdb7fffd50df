//! The records of a repository and their paths. Records are bincode; variants are only ever appended.
//!
//! | path below `environments/ENV` | record |
//! |---|---|
//! | `backups/ID/base` | the collections of the full backup: a list of [`Collection`], then a copy of the first head, then the [`Layout`] of each page |
//! | `backups/ID/log/AFTER-TO-KIND-WRITER` | a segment: the [`Event`]s between two positions; KIND is `data` or `files`, after `merged_` if it replaces others |
//! | `backups/ID/head` | [`Head`], then [`Lineage`]; written last, and the only record that is ever replaced |
//! | `backups/ID/pending/NAME` | from format 3: blocks that may not have been uploaded yet; see [`crate::backlog`] |
//! | `backups/ID/pending-output` | from format 4: the time from which results of calls may still be missing |
//! | `backups/ID/output/NAME` | from format 4: [`Item`]s that a segment has placeholders for; may be missing; see [`crate::call_output`] |
//! | `objects/XX/ID` | a page of [`Item`]s, a patch to a page, a block of chunks, or settings; shared by all backups |
//! | `locks/NAME` | empty |
//!
//! In format 1, segments have no `-WRITER`. Release 0.2.0 neither writes nor reads the second part of a base or a head.
//! Layouts, patches and merged segments are new in format 3, and read-only keys in format 6.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use yunbase_docdb_core::Position;

/// The newest format.
pub(crate) const VERSION: u32 = 6;

/// The name of an object.
pub(crate) type Id = [u8; 32];

/// An extent of a file or a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
    /// The hash of its items. It names an object unless the page is patched.
    pub(crate) id: Id,
    pub(crate) documents: u64,
    pub(crate) has_contents: bool,
    pub(crate) damaged_files: u64,
    /// Stored at the end of the base.
    #[serde(skip)]
    pub(crate) layout: Layout,
}

impl Page {
    /// The objects that hold its items.
    pub(crate) fn objects(self) -> impl Iterator<Item = Id> {
        let patched = self.layout.patched;
        let whole = patched.map_or(self.id, |one| one.whole);
        std::iter::once(whole).chain(patched.into_iter().flat_map(Patched::patches))
    }
}

/// How a page is stored.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Layout {
    /// The same for the page that has about the same range of `_id`s in the next backup.
    pub(crate) place: u64,
    pub(crate) patched: Option<Patched>,
}

/// A page as an earlier one and one or two patches.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Patched {
    pub(crate) whole: Id,
    pub(crate) first: Id,
    pub(crate) second: Option<Id>,
    /// A full backup after this time stores the page whole.
    pub(crate) expires_ms: i64,
    /// A digest of the erased users, none of whom is named in a document that the patches replace.
    pub(crate) erasures: u64,
}

impl Patched {
    /// In the order in which they apply.
    pub(crate) fn patches(self) -> Vec<Id> {
        std::iter::once(self.first).chain(self.second).collect()
    }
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
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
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

/// What started a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TakenBy {
    /// Release 0.2.0 did not record it.
    #[default]
    Unknown,
    /// `yunbase backup create`.
    Command,
    /// The cluster's schedule.
    Schedule,
}

/// A change and its hash. A log that has it has the same history up to there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Anchor {
    pub(crate) position: Position,
    pub(crate) hash: ByteBuf,
}

/// The history that a backup belongs to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lineage {
    pub(crate) taken_by: TakenBy,
    /// Distinguishes the timelines of one origin: 0 for the first, and random for the others.
    pub(crate) branch: u64,
    /// A change of the group, at or after [`Head::read`].
    pub(crate) last_of_group: Option<Anchor>,
    /// The change at [`Head::archived`], which stays in the log when the environment moves to another group.
    pub(crate) last_archived: Option<Anchor>,
    /// From each position on, only the segments of that writer count. A cluster and its clone can therefore replace each
    /// other's head, but never mix their changes.
    pub(crate) writers: Vec<(Position, u64)>,
}

impl Lineage {
    pub(crate) fn writer_after(&self, position: Position) -> u64 {
        let last = self.writers.iter().rfind(|(from, _)| *from <= position);
        last.map_or(0, |(_, writer)| *writer)
    }

    /// Where the next writer after `position` took over.
    pub(crate) fn next_writer_from(&self, position: Position) -> Option<Position> {
        let mut starts = self.writers.iter().map(|(from, _)| *from);
        starts.find(|from| *from > position)
    }
}

/// The name of a segment. In format 1, those of two leaders may overlap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub(crate) after: Position,
    pub(crate) to: Position,
    pub(crate) has_contents: bool,
    /// 0 in format 1.
    pub(crate) writer: u64,
    pub(crate) is_merged: bool,
}

impl Segment {
    /// Whether this is a merged segment that has all changes of `part`, which is not one.
    pub(crate) fn replaces(&self, part: &Self) -> bool {
        self.is_merged
            && !part.is_merged
            && self.writer == part.writer
            && self.after <= part.after
            && part.to <= self.to
    }

    pub(crate) fn name(&self) -> String {
        let text = |at: Position| format!("{:016x}{:08x}", at.log_index, at.op);
        let kind = if self.has_contents { "files" } else { "data" };
        let merged = if self.is_merged { "merged_" } else { "" };
        let name = format!("{}-{}-{merged}{kind}", text(self.after), text(self.to));
        match self.writer {
            0 => name,
            writer => format!("{name}-{writer:016x}"),
        }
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
        let (after, to, kind) = (parts.next()?, parts.next()?, parts.next()?);
        let segment = Self {
            after: position(after)?,
            to: position(to)?,
            has_contents: kind.ends_with("files"),
            is_merged: kind.starts_with("merged_"),
            writer: u64::from_str_radix(parts.next().unwrap_or("0"), 16).ok()?,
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
