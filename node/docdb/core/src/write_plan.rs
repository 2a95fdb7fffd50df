//! Turns one writing operation into the commands that go through the log: on the leader, beside the
//! apply thread, over consistent views.
//!
//! The node drives it: `next` says what to propose, `feed` takes the reply, until `next` is done. The
//! view that `next` reads must be as new as a linearizable read on the leader. What is found there is
//! only a proposal: apply checks each document again, and asks for a new plan when a single write
//! found nothing. An upsert whose filter does not fix `_id` inserts when nothing matches at its place
//! in the log by the leader's knowledge; to keep two concurrent ones from both inserting it needs a
//! unique index, as in MongoDB.

use bson::{RawDocument, RawDocumentBuf};
use serde_bytes::ByteBuf;

use crate::advice::Finding;
use crate::bulk::{self, ManyProgress};
use crate::catalog;
use crate::command::{Change, Command, CommandReply, SessionSequence, Target, WriteOne, WriteOp, decode_reply};
use crate::database::Database;
use crate::dry_run::{has_patterns, rehearse};
use crate::error::{Error, ErrorCode, Result};
use crate::executor;
use crate::fence::Conditions;
use crate::filter::{Filter, FilterContext};
use crate::guard::Guard;
use crate::history::{self, Author};
use crate::index_options;
use crate::limits::{CANDIDATES_MAX, INSERT_DOCUMENTS_MAX, READ_DOCUMENTS_EXAMINED_MAX, REPLANS_MAX};
use crate::manage::ManageOp;
use crate::op::{Op, OpReply};
use crate::query::{Budget, Examined, Query, parse_filter};
use crate::read::Snapshot;
use crate::semantics;
use crate::session::{self, Seen};
use crate::sort::Sort;
use crate::total::Total;
use crate::transaction::{self, CheckedTransaction};
use crate::update::{Update, UpdateContext};
use crate::validator;
use crate::value::{check_document, malformed};
use crate::weight::Weight;
use crate::write::{encode_id, encoded_id};

/// What the node does next for a write.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    /// Propose this command and feed its reply.
    Propose(Vec<u8>),
    /// The write is done.
    Done(OpReply),
}

/// What a write looks for documents by.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Search<'a> {
    /// The collection.
    pub collection: &'a str,
    /// Which documents.
    pub filter: &'a RawDocument,
    /// Which of them first; `None` = by `_id`.
    pub sort: Option<&'a RawDocument>,
    /// Whether they are removed, rather than changed.
    pub removes: bool,
}

/// A write on its way.
pub struct WritePlan {
    env: String,
    session: Option<SessionSequence>,
    work: Work,
    /// What the write is held to.
    guard: Option<Box<Guard>>,
    runs_triggers: bool,
    author: Option<Author>,
    conditions: Conditions,
    replans: u32,
    outcome: Option<OpReply>,
    examined: Examined,
    findings: Vec<Finding>,
    documents_examined_max: u64,
    weight: Weight,
}

enum Work {
    /// One command, the same whatever is stored.
    Direct(Box<WriteOp>),
    /// The same, but its patterns are tried before it is proposed.
    Tried(WriteOne),
    /// At most one document, to be found.
    One { target: Target, sort: RawDocumentBuf, return_document: bool },
    /// A transaction whose queries are looked at before each proposal.
    Commit(Box<CheckedTransaction>),
    /// Many documents, in steps.
    Many { target: Target, progress: ManyProgress },
}

impl WritePlan {
    /// Begins a write; refuses what is wrong whatever the database holds.
    pub fn new(env: &str, op: Op, session: Option<SessionSequence>) -> Result<Self> {
        catalog::check_name("environment", env)?;
        let runs_triggers = !matches!(op, Op::WithoutTriggers(_));
        let (op, guard) = match op {
            Op::WithoutTriggers(op) => (*op, None),
            Op::Guarded { op, guard } => {
                if !matches!(&*op, Op::Insert { .. } | Op::Update { .. } | Op::Remove { .. }) {
                    return Err(Error::internal("this write operation does not accept an access guard"));
                }
                guard.check()?;
                (*op, Some(guard))
            }
            op => (op, None),
        };
        Ok(Self {
            env: env.to_owned(),
            session,
            work: work(op)?,
            guard,
            runs_triggers,
            author: None,
            conditions: Conditions::default(),
            replans: 0,
            outcome: None,
            examined: Examined::default(),
            findings: Vec::new(),
            documents_examined_max: READ_DOCUMENTS_EXAMINED_MAX,
            weight: Weight::Other,
        })
    }

    /// Sets how many documents each step may examine to find its targets.
    #[must_use]
    pub fn with_documents_examined_max(mut self, documents: u64) -> Self {
        self.documents_examined_max = documents;
        self
    }

    /// Names who writes, for the history.
    #[must_use]
    pub fn with_author(mut self, author: Option<Author>) -> Self {
        self.author = author;
        self
    }

    /// Holds each of its commands to `conditions`.
    #[must_use]
    pub fn with_conditions(mut self, conditions: Conditions) -> Self {
        self.conditions = conditions;
        self
    }

    /// Whether `next` looks documents up, which takes time and a view as new as a linearizable read's.
    pub fn looks_up(&self) -> bool {
        match &self.work {
            Work::Direct(_) => false,
            Work::Commit(checked) => !checked.queries.is_empty(),
            Work::Tried(_) | Work::One { .. } | Work::Many { .. } => true,
        }
    }

    /// What it looks for documents by; `None` where it knows their `_id`s.
    pub fn search(&self) -> Option<Search<'_>> {
        let (target, sort) = match &self.work {
            Work::One { target, sort, .. } => (target, Some(&**sort)),
            Work::Many { target, .. } => (target, None),
            Work::Direct(_) | Work::Tried(_) | Work::Commit(_) => return None,
        };
        Some(Search {
            collection: &target.collection,
            filter: &target.filter,
            sort,
            removes: matches!(target.change, Change::Remove),
        })
    }

    /// Whether a step has matched a document, so that stopping now would leave the write half done.
    pub fn has_matched(&self) -> bool {
        matches!(&self.work, Work::Many { progress, .. } if progress.counts.matched > 0)
    }

    /// Documents that its steps are known to have changed, also in earlier attempts.
    pub fn changed(&self) -> u64 {
        match &self.work {
            Work::Many { progress, .. } => progress.counts.modified,
            _ => 0,
        }
    }

    /// Chooses whether the following steps of a write to many documents are small, so that other writes do not wait for them.
    pub fn take_small_steps(&mut self, are_small: bool) {
        if let Work::Many { progress, .. } = &mut self.work {
            progress.take_small_steps(are_small);
        }
    }

    /// The weight of the command that `next` gave last.
    pub fn weight(&self) -> Weight {
        self.weight
    }

    /// Gives up a step that could not be proposed. The next one continues after the last that any attempt has applied.
    pub fn withdraw_step(&mut self) {
        if let Work::Many { progress, .. } = &mut self.work {
            progress.restart();
        }
    }

    /// Adds to `cause`, which ends a write to many documents, how far the write has come.
    pub fn with_position(&self, cause: String) -> String {
        match &self.work {
            Work::Many { progress, .. } => bulk::after_document(cause, progress.done_to(), self.guard.as_deref()),
            _ => cause,
        }
    }

    /// Whether it has checked some of its matches, but not all. It has then written nothing.
    pub fn is_checking(&self) -> bool {
        matches!(&self.work, Work::Many { progress, .. } if progress.is_checking())
    }

    /// Whether `next` only returns the outcome.
    pub fn is_done(&self) -> bool {
        self.outcome.is_some()
    }

    /// What it has looked at so far to find documents.
    pub fn examined(&self) -> Examined {
        self.examined
    }

    /// Removes and returns the advisor's findings about the last call of `next`.
    pub fn take_findings(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.findings)
    }

    /// Whether applying it tries patterns on documents, which takes a while on each replica.
    pub fn has_patterns(&self) -> bool {
        match &self.work {
            Work::Direct(_) | Work::Commit(_) => false,
            Work::Tried(_) => true,
            Work::One { target, .. } | Work::Many { target, .. } => has_patterns(target),
        }
    }

    /// What to do next. `now_ms` is stamped into the command; `expired` says whether the caller has
    /// stopped waiting.
    pub fn next(&mut self, database: &Database, now_ms: i64, expired: &dyn Fn() -> bool) -> Result<Step> {
        loop {
            if let Some(step) = self.advance(database, now_ms, expired)? {
                return Ok(step);
            }
        }
    }

    /// Like [`Self::next`], but returns `None` after each page of a check, so that the caller can schedule them.
    pub fn advance(&mut self, database: &Database, now_ms: i64, expired: &dyn Fn() -> bool) -> Result<Option<Step>> {
        if let Some(outcome) = self.outcome.take() {
            return Ok(Some(Step::Done(outcome)));
        }
        let _semantics = semantics::Scope::of_level(database.level());
        let budget = Budget { documents_examined_max: self.documents_examined_max, ..Budget::new(expired) };
        let op = self.plan(database, now_ms, &budget);
        self.examined.add(budget.examined.get());
        self.findings = budget.advisor.take();
        let Some(op) = op? else { return Ok(None) };
        let op = match &self.guard {
            Some(guard) => WriteOp::Guarded { guard: guard.clone(), op: Box::new(op) },
            None if self.runs_triggers => op,
            None => WriteOp::WithoutTriggers(Box::new(op)),
        };
        let is_keyed = self.session.is_some_and(SessionSequence::is_keyed);
        let op = match self.conditions.age_ms.filter(|_| is_keyed) {
            Some(age_ms) => WriteOp::Repeated { age_ms, op: Box::new(op) },
            None => op,
        };
        let op = match &self.conditions.fence {
            Some(fence) => WriteOp::Fenced { fence: fence.clone(), op: Box::new(op) },
            None => op,
        };
        let op = match self.author.as_ref().filter(|_| database.level() >= history::LEVEL) {
            Some(author) => WriteOp::Authored { author: author.clone(), op: Box::new(op) },
            None => op,
        };
        let command = Command { env: self.env.clone(), session: self.session, now_ms, op };
        let encoded = command.encode()?;
        self.weight = Weight::of_op(&command.env, &command.op, encoded.len());
        Ok(Some(Step::Propose(encoded)))
    }

    /// The next command without its guard, after a look at what is stored.
    fn plan(&mut self, database: &Database, now_ms: i64, budget: &Budget<'_>) -> Result<Option<WriteOp>> {
        let (env, session) = (self.env.as_str(), self.session);
        let guard = self.guard.as_deref();
        Ok(Some(match &mut self.work {
            Work::Direct(op) => WriteOp::clone(op),
            Work::Tried(one) => {
                database.with_snapshot(budget, now_ms, |snapshot| {
                    if let Seen::Finished(_) = seen(snapshot, session)? {
                        return Ok(());
                    }
                    let collection = snapshot.catalog.require(env, &one.target.collection)?;
                    rehearse(snapshot, collection, (&one.target, guard), &one.candidates)
                })?;
                WriteOp::WriteOne(one.clone())
            }
            Work::One { target, sort, return_document } => WriteOp::WriteOne(WriteOne {
                candidates: database.with_snapshot(budget, now_ms, |snapshot| {
                    find_candidates(snapshot, env, (target, guard), sort, session)
                })?,
                target: target.clone(),
                complete: false,
                return_document: *return_document,
            }),
            Work::Commit(checked) => {
                database.with_snapshot(budget, now_ms, |snapshot| {
                    // Its own writes would stand in its way.
                    if let Seen::Finished(_) = seen(snapshot, session)? {
                        return Ok(());
                    }
                    transaction::walk(snapshot, env, &mut checked.queries, budget)
                })?;
                WriteOp::CommitChecked(checked.clone())
            }
            Work::Many { target, progress } => {
                let step = database.with_snapshot(budget, now_ms, |snapshot| {
                    progress.next_step(snapshot, &database.bulk_checks, env, (target, guard), session)
                })?;
                return Ok(step.map(WriteOp::WriteStep));
            }
        }))
    }

    /// Takes the reply of the command that `next` gave, as `Database::apply` returned it.
    pub fn feed(&mut self, reply: &[u8]) -> Result<()> {
        match decode_reply(reply) {
            Ok(CommandReply::Op(reply)) => self.outcome = Some(reply),
            Ok(CommandReply::StepDone { done_to, counts }) => match &mut self.work {
                Work::Many { progress, .. } => progress.step_done(done_to, counts),
                _ => {
                    return Err(Error::internal("unexpected reply to a write step"));
                }
            },
            Ok(CommandReply::SessionOpened { .. }) => {
                return Err(Error::internal("unexpected session-opened reply"));
            }
            Err(error) if error.code == ErrorCode::Replan => {
                self.replans += 1;
                if self.replans > REPLANS_MAX {
                    if matches!(self.work, Work::Commit(_)) {
                        return Err(transaction::conflict("too much data to check for conflicts"));
                    }
                    return Err(Error::new(
                        ErrorCode::RequestFailed,
                        "concurrent writes repeatedly changed the matching document; try again later",
                    ));
                }
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

fn work(op: Op) -> Result<Work> {
    let direct = match op {
        Op::Commit(transaction) => {
            transaction.check()?;
            WriteOp::Commit(transaction)
        }
        Op::CommitChecked(checked) => {
            checked.check()?;
            return Ok(Work::Commit(checked));
        }
        Op::CreateCollection { collection } => WriteOp::CreateCollection { collection },
        Op::DropCollection { collection } => WriteOp::DropCollection { collection },
        Op::CreateIndex { collection, index } => WriteOp::CreateIndex { collection, index },
        Op::CreateIndexWith { collection, index, options } => {
            index_options::check(&index, &options)?;
            WriteOp::CreateIndexWith { collection, index, options }
        }
        Op::SetValidator { collection, schema, level } => {
            validator::Validator::new(schema.clone(), level)?;
            WriteOp::SetValidator { collection, schema, level }
        }
        Op::RenameCollection { collection, to } => {
            catalog::check_name("collection", &to)?;
            WriteOp::RenameCollection { collection, to }
        }
        Op::KeepTotal { collection, path } => {
            Total::of_field(&path)?;
            WriteOp::KeepTotal { collection, path }
        }
        Op::DropIndex { collection, name } => WriteOp::DropIndex { collection, name },
        Op::SetAccess { collection, access } => {
            catalog::check_access(&access)?;
            WriteOp::SetAccess { collection, access }
        }
        Op::IfUnchanged { revision, op } => match work(*op)? {
            Work::Direct(op) => WriteOp::IfUnchanged { revision, op },
            _ => return Err(Error::internal("this write operation does not accept a revision")),
        },
        Op::Manage(op) => match *op {
            ManageOp::Command(command) => WriteOp::Manage(command),
            ManageOp::Automatic { collection, step } => WriteOp::Automatic { collection, step },
            ManageOp::History { collection, step } => WriteOp::History { collection, step },
        },
        Op::Insert { collection, documents } => {
            check_insert(&documents)?;
            WriteOp::Insert { collection, documents }
        }
        Op::Update { collection, update } => {
            if update.multi && update.replace {
                return Err(Error::invalid(
                    "a replacement applies to one document; use update operators to change several",
                ));
            }
            let change = if update.replace {
                check_document(&update.update)?;
                Change::Replace(update.update)
            } else {
                Update::parse_for(&update.update, &update.filter, &UpdateContext { now_ms: 0 })?;
                Change::Update(update.update)
            };
            let target = Target {
                collection,
                filter: update.filter,
                change,
                upsert: update.upsert,
                upsert_id: update.upsert_id,
            };
            return found_work(target, update.multi, update.sort, update.return_document);
        }
        Op::Remove { collection, filter, multi } => {
            let target = Target { collection, filter, change: Change::Remove, upsert: false, upsert_id: String::new() };
            return found_work(target, multi, RawDocumentBuf::new(), false);
        }
        Op::ListCollections
        | Op::Find { .. }
        | Op::Count { .. }
        | Op::ListIndexes { .. }
        | Op::Explain(_)
        | Op::Aggregate { .. }
        | Op::GetAccess { .. }
        | Op::Positioned(_)
        | Op::GuardedJoin { .. }
        | Op::DescribeCollections { .. }
        | Op::History { .. }
        | Op::Rehearse(_)
        | Op::WithoutTriggers(_)
        | Op::Guarded { .. } => {
            return Err(Error::internal("a read operation reached the write path"));
        }
    };
    Ok(Work::Direct(Box::new(direct)))
}

/// A write to documents that a filter names: one command when it fixes `_id`.
fn found_work(target: Target, multi: bool, sort: RawDocumentBuf, return_document: bool) -> Result<Work> {
    Sort::parse(&sort)?;
    let filter = Filter::parse(&target.filter, &FilterContext::default())?;
    crate::change::check_upsert(&target, &filter)?;
    // Only the planner checks a hint.
    if let Some(id) = filter.id_equality().filter(|_| filter.hint().is_none()) {
        // An _id that no document can have matches nothing.
        let candidates = encode_id(id).map(ByteBuf::from).into_iter().collect();
        let one = WriteOne { target, candidates, complete: true, return_document };
        return Ok(match has_patterns(&one.target) {
            true => Work::Tried(one),
            false => Work::Direct(Box::new(WriteOp::WriteOne(one))),
        });
    }
    if multi {
        return Ok(Work::Many { target, progress: ManyProgress::default() });
    }
    Ok(Work::One { target, sort, return_document })
}

fn check_insert(documents: &[RawDocumentBuf]) -> Result<()> {
    if documents.is_empty() || documents.len() > INSERT_DOCUMENTS_MAX {
        return Err(Error::invalid(format!(
            "an insert takes 1 to {INSERT_DOCUMENTS_MAX} documents, not {}",
            documents.len()
        )));
    }
    for document in documents {
        check_document(document)?;
        encoded_id(document)?;
        for element in document.iter() {
            let (name, _) = element.map_err(malformed)?;
            if name.as_str().starts_with('$') {
                return Err(Error::invalid(format!("the field name '{}' starts with '$'; rename it", name.as_str())));
            }
        }
    }
    Ok(())
}

/// What is known about the request before this plan.
pub(crate) fn seen(snapshot: &Snapshot<'_>, session: Option<SessionSequence>) -> Result<Seen> {
    match session {
        None => Ok(Seen::New),
        Some(request) => session::peek(snapshot.view, request)?,
    }
}

/// What a write is about and what it is held to.
pub(crate) type Held<'a> = (&'a Target, Option<&'a Guard>);

/// Which documents a write would try.
pub(crate) enum Matches {
    /// At most the one with this encoded `_id`.
    First(Option<Vec<u8>>),
    All,
}

/// The target of an update or a removal, and which of its matches it is about.
pub(crate) fn matches_of(snapshot: &Snapshot<'_>, env: &str, op: Op) -> Result<(Target, Matches)> {
    let first = |ids: Vec<ByteBuf>| Matches::First(ids.into_iter().next().map(ByteBuf::into_vec));
    let one = match work(op)? {
        Work::Many { target, .. } => return Ok((target, Matches::All)),
        Work::One { target, sort, .. } => {
            let ids = find_candidates(snapshot, env, (&target, None), &sort, None)?;
            return Ok((target, first(ids)));
        }
        Work::Tried(one) => Some(one),
        Work::Direct(op) => match *op {
            WriteOp::WriteOne(one) => Some(one),
            _ => None,
        },
        Work::Commit(_) => None,
    };
    let one = one.ok_or_else(|| Error::invalid("only an update or a removal can be rehearsed"))?;
    Ok((one.target, first(one.candidates)))
}

/// The documents that a single write should try, in its order.
fn find_candidates(
    snapshot: &Snapshot<'_>,
    env: &str,
    held: Held<'_>,
    sort: &RawDocumentBuf,
    session: Option<SessionSequence>,
) -> Result<Vec<ByteBuf>> {
    if let Seen::Finished(_) = seen(snapshot, session)? {
        // Any command under this name returns the outcome.
        return Ok(Vec::new());
    }
    let collection = snapshot.catalog.require(env, &held.0.collection)?;
    let mut query = query_of(snapshot, held)?;
    query.set_sort(Sort::parse(sort)?);
    query.limit = Some(CANDIDATES_MAX as u64);
    let ids = executor::ids(&mut snapshot.plan(collection, &query)?, &query)?;
    if has_patterns(held.0) {
        rehearse(snapshot, collection, held, &ids)?;
    }
    Ok(ids.into_iter().map(ByteBuf::from).collect())
}

pub(crate) fn query_of(snapshot: &Snapshot<'_>, (target, guard): Held<'_>) -> Result<Query> {
    let filter = match guard {
        Some(guard) => parse_filter(&guard.narrow(&target.filter), snapshot.now_ms)?,
        None => parse_filter(&target.filter, snapshot.now_ms)?,
    };
    Query::by_filter(filter)
}
