//! `yunbase db undo`: previews the reversal of some changes, asks, and carries it out.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use tonic::{Code, Status};
use yunbase_base::call::RESOURCE_INSUFFICIENT;
use yunbase_client::status::CODE;
use yunbase_server_proto::{ListOperationsRequest, UndoConflict, UndoRequest, UndoResponse, UndoTrigger};

use super::history::{decoded, encoded, print_reach};
use crate::connection::Connection;
use crate::ejson::parse_document;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::function_logs::parse_moment;
use crate::output::{Format, OutputArgs, Printed, print_note};
use crate::progress::{Progress, Unit};
use crate::terminal::confirm;

/// Conflicts that a table shows. Other formats list them all.
const CONFLICTS_SHOWN: usize = 20;
/// Conflicts that are kept in memory for the result.
const CONFLICTS_MAX: usize = 100_000;
/// Connections that are tried for one part, as while a leader is elected.
const ATTEMPTS: usize = 3;

/// What helps with each reason of a conflict.
const REMEDIES: [(&str, &str); 11] = [
    ("changed", "add --counter FIELD for a number such as the stock, or --overwrite"),
    (
        "corrected",
        "an operator or a key has changed the counter, so check it by hand, and undo any other fields with --field",
    ),
    ("negative", "undo only the other fields with --field, or add --overwrite to store the negative number"),
    ("recreated", "add --overwrite to replace the new document"),
    ("removed", "undo that removal first"),
    ("duplicate", "change the document that has the unique value, and undo again"),
    ("refused", "change the schema, and undo again"),
    ("enclosed", "name the whole object in --field"),
    ("erased", "correct the document by hand"),
    (
        "unlinked",
        "its user has unlinked WeChat, so take the values from `yunbase db history`, and store them with her uid instead of the openid",
    ),
    ("too_many", "undo shorter periods, the latest first"),
];

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Triggers {
    /// They run for each document that the undo writes
    Run,
    /// They do not see the undo
    Skip,
}

#[derive(Debug, Args)]
pub(super) struct UndoArgs {
    /// Collection name
    collection: String,
    /// Undo these operations, as `db history` lists them
    #[arg(long, value_name = "ID", value_delimiter = ',', required_unless_present = "origin", conflicts_with_all = ["origin", "since", "until"])]
    operation: Vec<String>,
    /// Undo what this origin wrote in a period, such as `function:pay`
    #[arg(long, requires = "since")]
    origin: Option<String>,
    /// The period begins at this time, or this long ago, such as 2h
    #[arg(long, value_parser = parse_moment)]
    since: Option<i64>,
    /// The period ends at this time, or this long ago [default: now]
    #[arg(long, value_parser = parse_moment)]
    until: Option<i64>,
    /// Put back only these fields, and leave insertions and removals alone
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    field: Vec<String>,
    /// Only documents that match this filter now, as Extended JSON
    #[arg(long, value_name = "JSON")]
    filter: Option<String>,
    /// These numbers keep what functions and users have added or subtracted since, such as the stock
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    counter: Vec<String>,
    /// Put back fields even if other writes have changed them since
    #[arg(long)]
    overwrite: bool,
    /// Also remove the documents that the changes inserted
    #[arg(long)]
    remove_inserted: bool,
    /// Whether the collection's change triggers run for the undo; required if one would
    #[arg(long, value_enum)]
    triggers: Option<Triggers>,
    /// Undo without asking
    #[arg(long)]
    yes: bool,
}

/// The sum of the parts of a preview or an undo.
#[derive(Default)]
struct Total {
    /// Has the first of the conflicts.
    sum: UndoResponse,
    conflicts: u64,
    held_notices: BTreeSet<String>,
}

impl Total {
    fn add(&mut self, part: UndoResponse) {
        let sum = &mut self.sum;
        sum.reverted += part.reverted;
        sum.restored += part.restored;
        sum.removed += part.removed;
        sum.unchanged += part.unchanged;
        sum.kept += part.kept;
        self.conflicts += part.conflicts.len() as u64;
        let room = CONFLICTS_MAX - sum.conflicts.len();
        sum.conflicts.extend(part.conflicts.into_iter().take(room));
        for trigger in part.triggers {
            let is_same = |it: &&mut UndoTrigger| (&it.function, &it.name) == (&trigger.function, &trigger.name);
            match sum.triggers.iter_mut().find(is_same) {
                Some(known) => known.runs += trigger.runs,
                None => sum.triggers.push(trigger),
            }
        }
        sum.other_collections.extend(part.other_collections);
        self.held_notices.extend(part.held_notices);
        (sum.operation, sum.reach_ms, sum.until_ms) = (part.operation, part.reach_ms, part.until_ms);
    }

    fn written(&self) -> u64 {
        self.sum.reverted + self.sum.restored + self.sum.removed
    }

    fn documents(&self) -> u64 {
        self.written() + self.sum.unchanged + self.sum.kept + self.conflicts
    }

    fn trigger_runs(&self) -> u64 {
        self.sum.triggers.iter().map(|one| one.runs).sum()
    }

    /// Prints it as the command's result.
    fn print(&self, output: OutputArgs, is_preview: bool) -> Result<(), CliError> {
        let sum = &self.sum;
        let mut value = json!({
            "reverted": sum.reverted, "restored": sum.restored, "removed": sum.removed,
            "unchanged": sum.unchanged, "kept": sum.kept, "conflicts": self.conflicts,
        });
        if !self.held_notices.is_empty() {
            value["held_notices"] = self.held_notices.len().into();
        }
        if is_preview {
            value["dry_run"] = true.into();
            let triggers = sum.triggers.iter();
            let runs = triggers.map(|one| (format!("{}/{}", one.function, one.name), one.runs));
            value["trigger_runs"] = runs.collect();
        } else if self.written() > 0 {
            value["operation"] = sum.operation.as_str().into();
        }
        let rows =
            |count| -> Result<Vec<Value>, CliError> { sum.conflicts.iter().take(count).map(conflict_row).collect() };
        if output.format() != Format::Table {
            value["conflicting"] = rows(CONFLICTS_MAX)?.into();
            return output.value(&value);
        }
        output.value(&value)?;
        match self.conflicts {
            0 => Ok(()),
            _ => output.printed(Printed::Rows(rows(CONFLICTS_SHOWN)?)),
        }
    }

    /// Says what the owner must know before she agrees.
    fn explain(&self, collection: &str) {
        let sum = &self.sum;
        print_reach(collection, sum.reach_ms);
        print_note(format_args!(
            "preview: {} documents to revert, {} to restore and {} to remove; {} in conflict",
            sum.reverted, sum.restored, sum.removed, self.conflicts
        ));
        if sum.unchanged > 0 {
            print_note(format_args!(
                "{} documents are already right, or were undone before; if that undo was undone, undo the newest undo instead",
                sum.unchanged
            ));
        }
        if sum.kept > 0 {
            print_note(format_args!("{} inserted documents stay; add --remove-inserted to remove them", sum.kept));
        }
        if !sum.other_collections.is_empty() {
            print_note(format_args!(
                "the operation also changed {}; undo it in each collection that needs it",
                sum.other_collections.join(", ")
            ));
        }
        for one in &sum.triggers {
            print_note(format_args!(
                "trigger {} of function {} would run {} times; what it wrote for the undone changes remains",
                one.name, one.function, one.runs
            ));
        }
    }
}

fn conflict_row(conflict: &UndoConflict) -> Result<Value, CliError> {
    let mut row = decoded(&conflict.document)?;
    row["reason"] = conflict.reason.as_str().into();
    row["field"] = conflict.field.as_str().into();
    if let (Some(row), Value::Object(values)) = (row.as_object_mut(), decoded(&conflict.values)?) {
        row.extend(values);
    }
    Ok(row)
}

/// Sends one part. A part that is repeated reverts nothing twice.
async fn part(
    connection: &mut Connection,
    target: &Environment,
    request: &UndoRequest,
) -> Result<UndoResponse, CliError> {
    for _ in 1..ATTEMPTS {
        match connection.undo(request.clone()).await {
            Err(status) if matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Cancelled) => {
                *connection = Connection::of_environment(target).await?;
            }
            outcome => return outcome.map_err(failure),
        }
    }
    connection.undo(request.clone()).await.map_err(failure)
}

/// A full disk gives the same exit code as in the other commands that write documents.
fn failure(status: Status) -> CliError {
    match status.metadata().get(CODE).is_some_and(|code| code == RESOURCE_INSUFFICIENT) {
        true => CliError::new(Exit::Unavailable, status.message()),
        false => status.into(),
    }
}

/// Sends all parts. `expected` is the number of documents, if a preview has counted them.
async fn pass(target: &Environment, mut request: UndoRequest, expected: Option<u64>) -> Result<Total, CliError> {
    let mut connection = Connection::of_environment(target).await?;
    let mut progress = Progress::new(Unit::Documents, expected, 0, 0);
    let mut total = Total::default();
    loop {
        let mut response = part(&mut connection, target, &request).await.inspect_err(|_| {
            if !request.dry_run {
                progress
                    .say("the undo has not ended; run the command again to complete it, which reverts nothing twice");
            }
        })?;
        request.after = std::mem::take(&mut response.next);
        total.add(response);
        if request.after.is_empty() {
            return Ok(total);
        }
        progress.show(total.documents(), total.documents(), total.conflicts);
    }
}

impl UndoArgs {
    fn preview_request(&self, env: &str) -> Result<UndoRequest, CliError> {
        let filter = self.filter.as_deref();
        let filter = filter.map(|text| encoded(&parse_document("--filter", text)?));
        Ok(UndoRequest {
            env: env.to_owned(),
            collection: self.collection.clone(),
            operations: self.operation.clone(),
            origin: self.origin.clone().unwrap_or_default(),
            since_ms: self.since.unwrap_or_default(),
            until_ms: self.until.unwrap_or_default(),
            fields: self.field.clone(),
            filter: filter.transpose()?.map(Into::into),
            remove_inserted: self.remove_inserted,
            counters: self.counter.clone(),
            overwrite: self.overwrite,
            triggers: String::new(),
            dry_run: true,
            after: String::new(),
        })
    }

    /// With `--overwrite`, a misspelled counter would lose the sales without a word.
    async fn check_counters(&self, target: &Environment) -> Result<(), CliError> {
        for field in &self.counter {
            let request = ListOperationsRequest {
                env: target.env.clone(),
                collection: self.collection.clone(),
                field: field.clone(),
                limit: 1,
                ..Default::default()
            };
            let mut connection = Connection::of_environment(target).await?;
            if connection.list_operations(request).await?.operations.is_empty() {
                return Err(CliError::usage(format!(
                    "no change in the history of {} updated `{field}`; check the spelling of --counter",
                    self.collection
                )));
            }
        }
        Ok(())
    }

    pub(super) async fn run(self, target: &Environment, output: OutputArgs, dry_run: bool) -> Result<(), CliError> {
        let request = self.preview_request(&target.env)?;
        let preview = pass(target, request.clone(), None).await?;
        self.check_counters(target).await?;
        preview.explain(&self.collection);
        if let Some(origin) = &self.origin {
            print_note(format_args!("what {origin} wrote in other collections needs an undo of its own"));
        }
        if preview.documents() == 0 {
            let message = "no change matches the selection; see `yunbase db history`";
            return Err(CliError::new(Exit::NotFound, message));
        }
        if !preview.held_notices.is_empty() {
            let count = preview.held_notices.len();
            print_note(format_args!(
                "{count} payment notices lose their writes or missed their orders, and will be held"
            ));
        }
        if dry_run {
            return preview.print(output, true);
        }
        let refuse = |message: &str| {
            preview.print(output, true)?;
            Err(CliError::new(Exit::Unsafe, message))
        };
        let triggers = match self.triggers {
            Some(Triggers::Run) => "run",
            None if preview.trigger_runs() > 0 => {
                return refuse(
                    "nothing was changed, because a trigger could repeat its work, such as a payment; add --triggers run or --triggers skip",
                );
            }
            // A trigger that the preview does not run must not run unasked.
            Some(Triggers::Skip) | None => "skip",
        };
        let is_agreed =
            self.yes || preview.written() == 0 || confirm("Undo these changes?", "撤销这些更改？", false) == Some(true);
        if !is_agreed {
            return refuse("nothing was changed; add --yes to confirm");
        }
        let request =
            UndoRequest { until_ms: preview.sum.until_ms, triggers: triggers.to_owned(), dry_run: false, ..request };
        let done = pass(target, request, Some(preview.documents())).await?;
        done.print(output, false)?;
        if !done.held_notices.is_empty() {
            print_note(format_args!(
                "timers wait until you deliver the held payment notices again: yunbase wechat notices --retry undone --env {}",
                target.env
            ));
        }
        if done.conflicts == 0 {
            return Ok(());
        }
        let is_met = |(reason, _): &&(&str, &str)| done.sum.conflicts.iter().any(|one| one.reason == *reason);
        let remedies = REMEDIES.iter().filter(is_met);
        let remedy: Vec<String> = remedies.map(|(reason, what)| format!("{reason}: {what}")).collect();
        let remedy = remedy.join("; ");
        Err(CliError::new(Exit::Conflict, format!("{} documents were left as they are; {remedy}", done.conflicts)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_full_disk_exits_as_unavailable() {
        let exit_of = |code: &'static str| {
            let mut status = Status::resource_exhausted("refused");
            status.metadata_mut().insert(CODE, code.parse().unwrap());
            failure(status).exit
        };
        assert_eq!(exit_of(RESOURCE_INSUFFICIENT), Exit::Unavailable);
        assert_eq!(exit_of("EXCEED_RATELIMIT"), Exit::Limit);
    }
}
