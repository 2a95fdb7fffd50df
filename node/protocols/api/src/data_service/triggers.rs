//! The change triggers that writes of administrators would run, and the caller's choice about them.
//!
//! A bulk update or an import can run a trigger for thousands of old documents, and so repeat their messages or payments. Its author
//! must therefore say whether triggers run. An app's own writes run them without being asked.

use bson::doc;
use tonic::metadata::MetadataMap;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::trigger::TriggerKind;
use yunbase_functions::record::{CHANGES, ChangeRecord};
use yunbase_server_proto::TriggerRuns;

/// The header of a request or a stream that carries the choice.
const HEADER: &str = "yunbase-triggers";
/// Most triggers of one collection that are looked at.
const TRIGGERS_MAX: usize = 1000;

/// What happens to the triggers of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    /// They run.
    Run,
    /// They do not see the write.
    Skip,
    /// A bulk update or a `$merge` that would run a trigger is refused.
    Ask,
}

impl Choice {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        match text {
            "run" => Ok(Self::Run),
            "skip" => Ok(Self::Skip),
            "ask" | "" => Ok(Self::Ask),
            other => Err(Failure::new(
                ErrorCode::InvalidParam,
                format!("the choice for triggers is `{other:.20}`; use `run` or `skip`"),
                Retry::Never,
            )),
        }
    }

    /// The choice in the header, or else `default`.
    pub(super) fn of(metadata: &MetadataMap, default: Self) -> Result<Self, Failure> {
        metadata.get(HEADER).map_or(Ok(default), |value| Self::parse(&String::from_utf8_lossy(value.as_bytes())))
    }
}

/// The live triggers of a collection.
pub(super) async fn of_collection(
    documents: &SystemStore,
    scope: &Scope,
    collection: &str,
) -> Result<Vec<ChangeRecord>, Failure> {
    let filter = doc! { "trigger.collection": collection };
    Ok(documents.page(scope, CHANGES, filter, &[], Vec::new(), TRIGGERS_MAX).await?.records)
}

/// Whether a trigger can run for a change of this kind.
pub(super) fn follows(record: &ChangeRecord, kind: TriggerKind) -> bool {
    let kinds = record.trigger.parsed_kinds();
    kinds.contains(&kind) || (kind != TriggerKind::Remove && kinds.contains(&TriggerKind::Enter))
}

pub(super) fn described(record: ChangeRecord, runs: u64) -> TriggerRuns {
    TriggerRuns { function: record.function, name: record.trigger.name, runs }
}

/// The refusal of writes that would run `trigger`.
pub(super) fn undecided(trigger: &TriggerRuns) -> Failure {
    let TriggerRuns { function, name, runs } = trigger;
    let message = match runs {
        0 => format!(
            "trigger `{name}` of function `{function}` could run for each document, and repeat its work; choose whether triggers `run` or `skip`"
        ),
        _ => format!(
            "trigger `{name}` of function `{function}` would run {runs} times, and could repeat its work; choose whether triggers `run` or `skip`"
        ),
    };
    Failure::new(ErrorCode::TriggersUndecided, message, Retry::Never)
}

/// Tells a caller of `Execute` how to choose. The CLI and the console have their own ways.
pub(super) fn with_header_named(failure: Failure) -> Failure {
    match failure.code == ErrorCode::TriggersUndecided {
        true => Failure { message: format!("{}, in the header `{HEADER}`", failure.message), ..failure },
        false => failure,
    }
}
