//! Finds all the changes that one event has led to, in any collection: those of its call, of nested calls and of triggers.
//!
//! The ids of these operations begin with their [`Cause`], so a history needs no further index. A nested call inherits the cause of
//! its parent, and the cause of a trigger's call is the change that it handles.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::layout::{self, Batch, FAMILY, Header, Revision, WHOLE};
use super::revert::remaining;
use super::{Author, list};
use crate::catalog::Collection;
use crate::error::Result;
use crate::kv::Direction;
use crate::manage::{is_restore_area, owner_of};
use crate::read::Snapshot;

/// The bits of an operation's id that tell the calls of one cause apart.
const CALL_BITS: u64 = (1 << 20) - 1;
/// Far more than a payment callback writes.
const TRACE_WRITES_MAX: usize = 200;

/// An event that makes functions run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cause(u64);

impl Cause {
    fn named(origin: &str, name: &[u8]) -> Self {
        Self::of_operation(Author::new(origin.to_owned(), name).operation)
    }

    /// The cause of `operation`. That of an operation without one leads only to the operation and its triggers.
    pub fn of_operation(operation: u64) -> Self {
        Self(operation & !CALL_BITS)
    }

    /// The notice with this id.
    pub fn of_notice(id: &str) -> Self {
        Self::named("notice", id.as_bytes())
    }

    /// A change of the document with this encoded `_id`.
    pub fn of_change(id: &[u8], at_ms: i64) -> Self {
        Self::named("change", &[&at_ms.to_be_bytes()[..], id].concat())
    }

    /// The id that `operation` gets if it has this cause.
    pub fn operation(self, operation: u64) -> u64 {
        self.0 | (operation & CALL_BITS)
    }
}

/// One change that a cause has led to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// Where.
    pub collection: String,
    /// The encoded `_id`.
    pub id: ByteBuf,
    /// Its place among the changes of the collection.
    pub number: u64,
    /// As in [`Author`].
    pub operation: u64,
    /// As in [`Author`].
    pub origin: String,
    /// When.
    pub at_ms: i64,
    /// The fields that no undo has put back. An insert or a removal has one empty name.
    pub fields: Vec<String>,
}

/// What one cause has led to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// Also those that have been undone.
    pub writes: Vec<Write>,
    /// There are more.
    pub is_cut: bool,
}

/// What some causes have led to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effects {
    /// No history of the environment has deleted a change from this time on.
    pub since_ms: i64,
    /// One for each cause.
    pub traces: Vec<Trace>,
}

/// If `env` is a dropped area, the causes are followed through its collections and those of its environment.
pub(super) fn find(snapshot: &Snapshot<'_>, env: &str, causes: &[Cause]) -> Result<Effects> {
    let (mut histories, mut since_ms) = (Vec::new(), 0);
    let owner = owner_of(env).filter(|_| !is_restore_area(env));
    let present = snapshot.catalog.collections(owner.unwrap_or(env)).filter(|one| one.belongs_to_app());
    let dropped = snapshot.catalog.collections(env).filter(|_| owner.is_some());
    for collection in present.chain(dropped) {
        let header = list::header(snapshot, collection.id)?;
        if header.first > 0 {
            since_ms = since_ms.max(header.since_ms);
        }
        if header.next > header.first {
            histories.push((&**collection, header));
        }
    }
    let traces = causes.iter().map(|cause| follow(snapshot, &histories, *cause));
    Ok(Effects { since_ms, traces: traces.collect::<Result<_>>()? })
}

fn follow(snapshot: &Snapshot<'_>, histories: &[(&Collection, Header)], first: Cause) -> Result<Trace> {
    let (mut trace, mut open, mut seen) = (Trace::default(), vec![first], HashSet::from([first]));
    while !trace.is_cut
        && let Some(cause) = open.pop()
    {
        snapshot.budget.check_time_now()?;
        let known = trace.writes.len();
        for (collection, header) in histories {
            add_writes(snapshot, collection, header, cause, &mut trace)?;
        }
        let changes = trace.writes[known..].iter().map(|write| Cause::of_change(&write.id, write.at_ms));
        open.extend(changes.filter(|cause| seen.insert(*cause)));
    }
    Ok(trace)
}

fn add_writes(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    header: &Header,
    cause: Cause,
    trace: &mut Trace,
) -> Result<()> {
    let mut range = layout::batches_from(collection.id, cause.0);
    range.end = layout::batch(collection.id, cause.operation(u64::MAX), u64::MAX);
    let mut batches = snapshot.view.scan(FAMILY, &range, Direction::Forward);
    while batches.advance()? {
        let (operation, first) = (layout::operation_in(batches.key())?, layout::number_in(batches.key())?);
        let batch = Batch::decode(batches.value())?;
        if first < header.first || !list::is_from(batch.origin, "function") {
            continue;
        }
        for (number, id) in (first..).zip(&batch.ids) {
            if trace.writes.len() == TRACE_WRITES_MAX {
                trace.is_cut = true;
                return Ok(());
            }
            let record = snapshot.view.get(FAMILY, &layout::revision(collection.id, id, number))?;
            let fields = match record.as_deref().map(Revision::decode).transpose()? {
                Some(revision) if !revision.is_erased => remaining(&revision, &[])?.fields,
                _ => vec![WHOLE.to_owned()],
            };
            trace.writes.push(Write {
                collection: collection.name.to_string(),
                id: id.to_vec().into(),
                number,
                operation,
                origin: batch.origin.to_owned(),
                at_ms: batch.at_ms,
                fields,
            });
        }
    }
    Ok(())
}
