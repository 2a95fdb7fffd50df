//! What an update or a removal would do, found by a read: for dry runs, and to see whether triggers would run.

use bson::RawDocument;
use serde::{Deserialize, Serialize};

use super::check::Check;
use crate::command::SessionSequence;
use crate::error::{Error, Result};
use crate::filter::{Filter, FilterContext, within_write_budget};
use crate::op::{Op, OpReply};
use crate::read::Snapshot;
use crate::session::Seen;
use crate::trigger::{self, Trigger};
use crate::write_plan::{self, Matches};

/// The request. It fails as the write would, apart from the document that an upsert inserts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rehearsal {
    /// An update or a removal.
    pub write: Op,
    /// The triggers whose runs are counted.
    pub triggers: Vec<Trigger>,
    /// The exactly-once name of the write. If it has begun, nothing is checked or counted, since the documents include its effect.
    pub name: Option<SessionSequence>,
}

/// The answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsed {
    /// Documents that match.
    pub matched: u64,
    /// Those of them that would change or be removed.
    pub modified: u64,
    /// How often each of the triggers would run.
    pub trigger_runs: Vec<u64>,
}

impl TryFrom<OpReply> for Rehearsed {
    type Error = Error;

    fn try_from(reply: OpReply) -> Result<Self> {
        match reply {
            OpReply::Described { documents } if documents.len() == 1 => {
                bson::deserialize_from_slice(documents[0].as_bytes()).map_err(Error::internal)
            }
            _ => Err(Error::internal("unexpected reply to a rehearsal")),
        }
    }
}

pub(crate) fn rehearse(snapshot: &Snapshot<'_>, env: &str, rehearsal: &Rehearsal) -> Result<OpReply> {
    let mut answer = Rehearsed { trigger_runs: vec![0; rehearsal.triggers.len()], ..Rehearsed::default() };
    if write_plan::seen(snapshot, rehearsal.name)? == Seen::New {
        count(snapshot, env, rehearsal, &mut answer)?;
    }
    Ok(OpReply::Described { documents: vec![bson::serialize_to_raw_document_buf(&answer).map_err(Error::internal)?] })
}

fn count(snapshot: &Snapshot<'_>, env: &str, rehearsal: &Rehearsal, answer: &mut Rehearsed) -> Result<()> {
    let context = FilterContext { now_ms: snapshot.now_ms };
    let filters = rehearsal.triggers.iter().map(|trigger| Filter::parse(&trigger.filter, &context));
    let filters: Vec<Filter> = filters.collect::<Result<_>>()?;
    let mut visit = |change: Option<(&RawDocument, Option<&RawDocument>)>, is_modified: bool| {
        answer.matched += 1;
        answer.modified += u64::from(is_modified);
        let Some((before, after)) = change else { return };
        for ((trigger, filter), runs) in rehearsal.triggers.iter().zip(&filters).zip(&mut answer.trigger_runs) {
            let matches = |document: &RawDocument| within_write_budget(|| filter.matches(document)).ok();
            *runs += u64::from(trigger::runs_for(&trigger.kinds, (Some(before), after), matches));
        }
    };
    let mut check = Check::default();
    match write_plan::matches_of(snapshot, env, rehearsal.write.clone())? {
        (target, Matches::First(id)) => {
            check.documents(snapshot, env, (&target, None), id.as_slice(), &mut Some(&mut visit))?;
        }
        (target, Matches::All) => while !check.page(snapshot, env, (&target, None), Some(&mut visit))? {},
    }
    Ok(())
}
