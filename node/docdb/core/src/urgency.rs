//! Decides which commands may use the disk reserve, from what a command deletes and which collections it writes.
//!
//! The leader asks before it proposes, and only while space is short. Nothing here affects how a command is applied.

use bson::RawDocumentBuf;

use crate::automatic::Step;
use crate::command::{Change, Command, Target, WriteOp};
use crate::history;
use crate::manage::{self, Management};
use crate::moving::MoveStep;
use crate::transaction::Transaction;

/// How far into the reserve a command may write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Not at all.
    Ordinary,
    /// Into its first part. End users can cause any number of these commands.
    User,
    /// Into all of it. The command frees space, withdraws access, records a payment, or keeps the cluster running.
    Owner,
}

/// The environment that holds operators, keys, alerts and the cluster's own records.
const CLUSTER_ENV: &str = "_cluster";
const USERS: &str = "_sys.users";
const FUNCTION_LOGS: &str = "_sys.function_logs";
const FUNCTION_RUNS: &str = crate::fence::RUNS;
const PAY_ORDERS: &str = "_sys.pay_orders";

/// `_sys.function_runs` must stay ordinary: the refusal of its claim keeps a payment notice or a trigger waiting until
/// the function can write.
const OWNER_COLLECTIONS: &[&str] = &[
    "_sys.audit",
    "_sys.browser_keys",
    "_sys.erasures",
    "_sys.file_link_keys",
    "_sys.files_deleted",
    // The change log is shortened only up to the stored positions of triggers.
    "_sys.function_changes",
    "_sys.keys",
    "_sys.last_erasure",
    "_sys.pay_lookups",
    "_sys.pay_notices",
    "_sys.pay_refunds",
    "_sys.removed_functions",
    "_sys.removed_users",
    "_sys.settings",
    "_sys.transfer_jobs",
];

const USER_COLLECTIONS: &[&str] = &[
    "_sys.code_counts",
    "_sys.codes",
    "_sys.grants",
    "_sys.identities",
    "_sys.pay_refusals",
    "_sys.providers",
    "_sys.sessions",
    "_sys.throttle",
    "_sys.usage",
    USERS,
    "_sys.visit_days",
    "_sys.visits",
];

impl Urgency {
    /// The urgency of an encoded command.
    pub fn of(command: &[u8]) -> Self {
        Command::decode(command).map_or(Self::Ordinary, |command| of_op(&command.env, &command.op))
    }
}

fn of_op(env: &str, op: &WriteOp) -> Urgency {
    match op {
        WriteOp::OpenSession
        | WriteOp::OpenPortableSession(_)
        | WriteOp::DropCollection { .. }
        | WriteOp::DropIndex { .. }
        | WriteOp::SetAccess { .. }
        | WriteOp::TrimChanges(_)
        | WriteOp::FailBuild { .. }
        | WriteOp::Expire { .. } => Urgency::Owner,
        // A system collection is created, with its indexes, by the first write to it.
        WriteOp::CreateCollection { collection }
        | WriteOp::CreateIndex { collection, .. }
        | WriteOp::CreateIndexWith { collection, .. }
        | WriteOp::KeepTotal { collection, .. }
        | WriteOp::Insert { collection, .. } => of_collection(env, collection),
        WriteOp::WriteOne(write) => of_target(env, &write.target),
        WriteOp::WriteStep(step) => of_target(env, &step.target),
        WriteOp::Guarded { op, .. } => of_op(env, op).min(Urgency::User),
        WriteOp::Commit(transaction) => of_transaction(env, transaction),
        WriteOp::CommitChecked(checked) => {
            let urgency = of_transaction(env, &checked.transaction);
            // Only the transactions of end users depend on access rules.
            match checked.access.is_empty() {
                true => urgency,
                false => urgency.min(Urgency::User),
            }
        }
        WriteOp::Manage(management) => of_management(management),
        WriteOp::Authored { op, .. }
        | WriteOp::Fenced { op, .. }
        | WriteOp::Repeated { op, .. }
        | WriteOp::IfUnchanged { op, .. }
        | WriteOp::WithoutTriggers(op) => of_op(env, op),
        WriteOp::History { step, .. } => match step {
            history::Step::Undo { .. } | history::Step::CheckedUndo { .. } => Urgency::Ordinary,
            _ => Urgency::Owner,
        },
        WriteOp::Automatic { step: Step::Retire { .. }, .. } => Urgency::Owner,
        WriteOp::Automatic { .. }
        | WriteOp::BuildIndex { .. }
        | WriteOp::ContinueBuild { .. }
        | WriteOp::ContinueTotal { .. }
        | WriteOp::RenameCollection { .. }
        | WriteOp::SetValidator { .. } => Urgency::Ordinary,
    }
}

fn of_management(management: &Management) -> Urgency {
    match management {
        Management::Move {
            step: MoveStep::Begin { .. } | MoveStep::Load(_),
            ..
        } => Urgency::Ordinary,
        Management::Move { .. }
        | Management::Erase { .. }
        | Management::Discard(_)
        | Management::DiscardBacklog(_)
        // Shortening the change log needs level 3.
        | Management::RaiseLevel(_)
        | Management::Check => Urgency::Owner,
        _ => Urgency::Ordinary,
    }
}

/// The urgency of a write that adds to `collection`.
fn of_collection(env: &str, collection: &str) -> Urgency {
    if manage::owner_of(env).is_some() {
        Urgency::Ordinary
    } else if env == CLUSTER_ENV || OWNER_COLLECTIONS.contains(&collection) {
        Urgency::Owner
    } else if USER_COLLECTIONS.contains(&collection) {
        Urgency::User
    } else {
        Urgency::Ordinary
    }
}

fn of_target(env: &str, target: &Target) -> Urgency {
    match (&target.change, target.collection.as_str()) {
        (Change::Remove, _) => Urgency::Owner,
        // An erasure removes a user's calls from the logs, and a notice marks its order. New orders are ordinary.
        (Change::Update(_), FUNCTION_LOGS | PAY_ORDERS) if !target.upsert => Urgency::Owner,
        // Updates discard results, or renew and end calls that have begun. A claim inserts or replaces its record.
        (Change::Update(_), FUNCTION_RUNS) if !target.upsert => Urgency::Owner,
        (Change::Update(update), USERS) if disables(update) => Urgency::Owner,
        (_, collection) => of_collection(env, collection),
    }
}

/// Whether `update` disables an account, which also precedes its deletion.
fn disables(update: &RawDocumentBuf) -> bool {
    let set = update.get_document("$set");
    set.is_ok_and(|set| set.get_bool("disabled").unwrap_or(false))
}

/// A transaction is as urgent as its least urgent write.
fn of_transaction(env: &str, transaction: &Transaction) -> Urgency {
    let writes = transaction.writes.iter();
    let urgencies = writes.map(|write| match write.document {
        None => Urgency::Owner,
        Some(_) => of_collection(env, &write.collection),
    });
    urgencies.min().unwrap_or(Urgency::User)
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::Urgency::{Ordinary, Owner, User};
    use super::*;
    use crate::command::WriteOne;
    use crate::transaction::WrittenDocument;

    fn urgency(env: &str, op: WriteOp) -> Urgency {
        let command = Command { env: env.into(), session: None, now_ms: 1, op };
        Urgency::of(&command.encode().unwrap())
    }

    fn insert(collection: &str) -> WriteOp {
        WriteOp::Insert { collection: collection.into(), documents: vec![rawdoc! { "_id": 1 }] }
    }

    fn write(collection: &str, change: Change) -> WriteOp {
        WriteOp::WriteOne(WriteOne {
            target: Target {
                collection: collection.into(),
                filter: rawdoc! {},
                change,
                upsert: false,
                upsert_id: String::new(),
            },
            candidates: Vec::new(),
            complete: true,
            return_document: false,
        })
    }

    /// Each write is a collection, and whether the document stays.
    fn commit(writes: &[(&str, bool)]) -> WriteOp {
        let writes = writes.iter().map(|&(collection, stays)| WrittenDocument {
            collection: collection.into(),
            id: rawdoc! { "": 1 },
            document: stays.then(|| rawdoc! { "_id": 1 }),
            is_replacement: false,
        });
        WriteOp::Commit(Box::new(Transaction { reads: Vec::new(), writes: writes.collect() }))
    }

    #[test]
    fn an_insert_is_as_urgent_as_its_collection() {
        for (env, collection, expected) in [
            ("shop", "orders", Ordinary),
            ("shop", "_sys.function_runs", Ordinary),
            ("shop", PAY_ORDERS, Ordinary),
            ("shop", "_sys.sessions", User),
            ("shop", "_sys.pay_notices", Owner),
            ("shop", "_sys.function_changes", Owner),
            ("_cluster", "operator_sessions", Owner),
            ("_restoring/shop", "_sys.audit", Ordinary),
        ] {
            assert_eq!(urgency(env, insert(collection)), expected, "{collection}");
        }
        assert_eq!(Urgency::of(b"no command"), Ordinary);
    }

    #[test]
    fn removing_and_disabling_may_use_the_whole_reserve() {
        let set = |is_disabled: bool| Change::Update(rawdoc! { "$set": { "disabled": is_disabled } });
        assert_eq!(urgency("shop", write("orders", Change::Remove)), Owner);
        assert_eq!(urgency("shop", write("orders", set(true))), Ordinary);
        assert_eq!(urgency("shop", write(USERS, set(true))), Owner);
        assert_eq!(urgency("shop", write(USERS, set(false))), User);
        assert_eq!(urgency("shop", write(FUNCTION_RUNS, set(true))), Owner);
        let claim = Change::Replace(rawdoc! {});
        assert_eq!(urgency("shop", write(FUNCTION_RUNS, claim)), Ordinary);
        let erase = Management::Erase { created_until_ms: 1 };
        assert_eq!(urgency("_restoring/shop", WriteOp::Manage(erase)), Owner);
        let upgrade = WriteOp::Manage(Management::RaiseLevel(3));
        assert_eq!(urgency("shop", upgrade), Owner);
    }

    #[test]
    fn a_removal_does_not_carry_an_ordinary_write_into_the_reserve() {
        let delete_file = commit(&[("_sys.files", false), ("_sys.files_deleted", true)]);
        assert_eq!(urgency("shop", delete_file), Owner);
        let overwrite = commit(&[("_sys.files", true), ("_sys.files_deleted", true)]);
        assert_eq!(urgency("shop", overwrite), Ordinary);
    }
}
