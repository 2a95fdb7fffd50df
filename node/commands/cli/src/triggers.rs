//! `--triggers run|skip`: whether a bulk write or an import runs the change triggers of its collection.

use clap::ValueEnum;
use yunbase_client::Client;
use yunbase_server_proto::{CheckTriggersRequest, TriggerRuns};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::output::print_note;

/// The value of `--triggers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Triggers {
    /// They run for each document that is written
    Run,
    /// They do not see these writes
    Skip,
}

impl Triggers {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Skip => "skip",
        }
    }
}

/// A client whose writes follow the choice. Without one, the cluster refuses a bulk update that would run a trigger.
pub(crate) async fn connect(target: &Environment, choice: Option<Triggers>) -> Result<Client, CliError> {
    let choice = match choice {
        Some(Triggers::Run) => yunbase_client::Triggers::Run,
        Some(Triggers::Skip) => yunbase_client::Triggers::Skip,
        None => yunbase_client::Triggers::Ask,
    };
    Ok(target.builder().triggers(choice).connect().await?)
}

/// The triggers that inserts into `collection` could run, and with `updates` also changes of its documents. The cluster refuses if there
/// are any and `choice` is missing.
pub(crate) async fn check(
    target: &Environment,
    (collection, updates): (&str, bool),
    choice: Option<Triggers>,
) -> Result<Vec<TriggerRuns>, CliError> {
    let request = CheckTriggersRequest {
        env: target.env.clone(),
        collection: collection.to_owned(),
        updates,
        triggers: choice.map(Triggers::name).unwrap_or_default().to_owned(),
    };
    let send = |mut node: Connection, request| async move { node.check_triggers(request).await };
    Ok(Connection::with_failover(target, request, send).await??.triggers)
}

/// Tells of the triggers that a dry run has found.
pub(crate) fn explain(triggers: &[TriggerRuns], is_choice_missing: bool) {
    for TriggerRuns { function, name, runs } in triggers {
        match runs {
            0 => print_note(format_args!("trigger {name} of function {function} could run for each document")),
            _ => print_note(format_args!("trigger {name} of function {function} would run {runs} times")),
        }
    }
    if is_choice_missing && !triggers.is_empty() {
        print_note("the command will need --triggers run or --triggers skip");
    }
}
