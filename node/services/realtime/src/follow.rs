//! A single reader of a group's change log, shared by all watches of the group on this node.
//!
//! Each change is read once, matched once against each distinct query that it may affect, and delivered to all watches
//! of that query. This module does only blocking work on plain values; [`tasks`](crate::tasks) runs it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{EndUser, Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::{Change, ChangeKind, ChangesError};
use yunbase_rules::refusal::DENIED;

use crate::ending::Ending;
use crate::evaluation::{Evaluation, Outcome};
use crate::event::{Event, Images};
use crate::limits::Limits;
use crate::outbox::{Subscriber, Texts};
use crate::permit::{Inputs, Review};
use crate::query::{QueryKey, WatchQuery};
use crate::registry::Registry;
use crate::source::ChangeSource;

/// Longest that a limited result may take to be read again: all other watches of the group wait meanwhile.
const REFILL_TIMEOUT: Duration = Duration::from_secs(2);
/// Reads of the change log after which other work gets its turn.
const READS_MAX: usize = 16;

/// A watch that has its first result and wants what follows.
pub(crate) struct Join {
    /// Its query, at the position of that result.
    pub(crate) evaluation: Evaluation,
    pub(crate) subscriber: Subscriber,
}

struct Shared {
    evaluation: Evaluation,
    key: QueryKey,
    subscribers: Vec<Subscriber>,
    /// Events of the changes just read, not delivered yet.
    untold: Vec<Arc<Event>>,
}

/// All watches of a group, at one position of its change log.
pub(crate) struct Follower {
    source: Arc<dyn ChangeSource>,
    limits: Arc<Limits>,
    position: Position,
    registry: Registry<Shared>,
    by_key: HashMap<QueryKey, u64>,
    inputs: Inputs,
    /// `now` in rules.
    pub(crate) clock: fn() -> i64,
}

impl Follower {
    pub(crate) fn new(source: Arc<dyn ChangeSource>, limits: Arc<Limits>) -> Self {
        Self {
            source,
            limits,
            position: Position::default(),
            registry: Registry::default(),
            by_key: HashMap::new(),
            inputs: Inputs::default(),
            clock: now_ms,
        }
    }

    /// Whether nobody watches.
    pub(crate) fn is_idle(&self) -> bool {
        self.registry.is_empty()
    }

    /// Takes in watches and follows the log. `true`: there is more to read.
    pub(crate) fn work(&mut self, joins: Vec<Join>) -> bool {
        for join in joins {
            self.join(join);
        }
        (0..READS_MAX).all(|_| !self.is_idle() && self.advance())
    }

    /// Lets go of watches that have been closed, and confirms the permits whose time has come.
    pub(crate) fn sweep(&mut self) {
        let review = self.review();
        let (mut empty, mut due) = (Vec::new(), Vec::new());
        for (number, shared) in self.registry.values_mut() {
            let query = &shared.evaluation.query.query;
            shared.subscribers.retain(|subscriber| {
                let permit = subscriber.permit.as_ref();
                if permit.is_some_and(|permit| permit.is_due(query, &review)) {
                    due.push(number);
                }
                !subscriber.watch.is_closed() && !subscriber.outbox.is_closed()
            });
            if shared.subscribers.is_empty() {
                empty.push(number);
            }
        }
        for number in empty {
            self.remove(number);
        }
        due.dedup();
        for number in due {
            self.tell(number, &review);
        }
        self.inputs.sweep();
    }

    fn review(&self) -> Review {
        Review::new(self.source.clone(), self.limits.clone(), (self.clock)())
    }

    /// If joining fails, dropping the subscriber asks the watch to resume.
    fn join(&mut self, join: Join) {
        let Join { mut evaluation, mut subscriber } = join;
        if self.is_idle() {
            self.position = evaluation.position;
        }
        while self.position < evaluation.position && self.advance() {}
        let key = evaluation.query.query.key();
        let present = self.by_key.get(&key).copied();
        let shared_at =
            present.and_then(|number| self.registry.get_mut(number)).map(|shared| shared.evaluation.position);
        let meeting = shared_at.map_or(self.position, |at| at.max(self.position));
        let query = evaluation.query.clone();
        match self.catch_up(&mut evaluation, meeting, subscriber.user.as_deref()) {
            Ok(Some(events)) => {
                let goes_on = is_permitted(&mut subscriber, &query.query, &events, &self.review())
                    && texts(&events).is_ok_and(|texts| subscriber.events(&texts));
                if !goes_on {
                    return;
                }
            }
            Ok(None) => return,
            Err(failure) if failure.is_moved() => return,
            Err(failure) => return subscriber.fail(&failure.code, &failure.message),
        }
        let number = match present {
            Some(number) if shared_at.is_some() && evaluation.position <= meeting => number,
            _ => {
                let shared = Shared { evaluation, key: key.clone(), subscribers: Vec::new(), untold: Vec::new() };
                // A query whose anchor cannot be parsed has been refused before.
                let Ok(number) = self.registry.insert(&query, shared) else {
                    return;
                };
                self.by_key.insert(key, number);
                number
            }
        };
        if let Some(permit) = &mut subscriber.permit {
            self.inputs.add(&query.query.env, number, permit);
        }
        if let Some(shared) = self.registry.get_mut(number) {
            shared.subscribers.push(subscriber);
        }
    }

    /// Brings one query to `meeting` by itself. `None`: what it needs is no longer in the log.
    fn catch_up(
        &self,
        evaluation: &mut Evaluation,
        meeting: Position,
        user: Option<&EndUser>,
    ) -> Result<Option<Vec<Arc<Event>>>, Failure> {
        let mut events = Vec::new();
        let mut after = evaluation.position;
        while after < meeting {
            let Ok(read) = self.source.changes(after, &self.limits) else {
                return Ok(None);
            };
            for (position, change) in read.changes {
                if position > meeting {
                    return Ok(Some(events));
                }
                let query = &evaluation.query.query;
                if is_move(&change, position, evaluation) {
                    return Ok(None);
                }
                if let Some(user) = user
                    && let Some(ending) = Ending::of(&change)
                    && let Some(failure) = ending.ends(query, user)
                {
                    return Err(failure);
                }
                if change.collection == query.collection && change.env == query.env {
                    let images = Images::new(change);
                    follow(&*self.source, &self.limits, evaluation, position, &images, &mut events)?;
                }
            }
            if !read.has_more {
                break;
            }
            after = read.next;
        }
        Ok(Some(events))
    }

    /// Reads on once. `true`: there is more to read.
    fn advance(&mut self) -> bool {
        let read = match self.source.changes(self.position, &self.limits) {
            Ok(read) => read,
            Err(error) => {
                match error {
                    ChangesError::TooOld { .. } => {
                        tracing::info!("the change log was truncated before watches had read it");
                    }
                    ChangesError::Storage(error) => {
                        tracing::warn!(%error, "failed to read the change log");
                    }
                }
                // Their subscribers drop, so all are asked to resume.
                self.registry = Registry::default();
                self.by_key.clear();
                return false;
            }
        };
        let mut touched = Vec::new();
        let changes = read.changes.iter();
        let endings: Vec<_> = changes.filter_map(|(_, change)| Ending::of(change)).collect();
        self.end(&endings);
        for (position, change) in read.changes {
            self.inputs.invalidate(&change, &mut touched);
            self.change(position, change, &mut touched);
        }
        self.position = read.next;
        touched.sort_unstable();
        touched.dedup();
        let review = self.review();
        for number in touched {
            self.tell(number, &review);
        }
        read.has_more
    }

    fn change(&mut self, position: Position, change: Change, touched: &mut Vec<u64>) {
        if change.kind == ChangeKind::Move {
            // Their subscribers drop, and resume in the other group.
            let moved = self.registry.values_mut().filter(|(_, shared)| is_move(&change, position, &shared.evaluation));
            for number in moved.map(|(number, _)| number).collect::<Vec<_>>() {
                self.remove(number);
            }
            return;
        }
        let concerned = match self.registry.concerned(&change) {
            Ok(concerned) => concerned,
            Err(error) => {
                tracing::warn!(%error, "failed to read a change record");
                return;
            }
        };
        if concerned.is_empty() {
            return;
        }
        let images = Images::new(change);
        for number in concerned {
            let Some(shared) = self.registry.get_mut(number) else {
                continue;
            };
            let followed =
                follow(&*self.source, &self.limits, &mut shared.evaluation, position, &images, &mut shared.untold);
            match followed {
                Ok(()) if shared.untold.is_empty() => {}
                Ok(()) => touched.push(number),
                Err(failure) if failure.is_moved() => drop(self.remove(number)),
                Err(failure) => {
                    self.tell(number, &self.review());
                    if let Some(shared) = self.remove(number) {
                        for mut subscriber in shared.subscribers {
                            subscriber.fail(&failure.code, &failure.message);
                        }
                    }
                }
            }
        }
    }

    /// Ends the watches of end users that any of `endings` concerns, before anything of the same read is delivered:
    /// what comes behind an ending is not for them, and what came before it they get when they watch again.
    fn end(&mut self, endings: &[Ending]) {
        if endings.is_empty() {
            return;
        }
        for (_, shared) in self.registry.values_mut() {
            let query = shared.evaluation.query.clone();
            let ended = shared.subscribers.extract_if(.., |subscriber| {
                let user = subscriber.user.as_deref();
                user.is_some_and(|user| why_ended(endings, &query.query, user).is_some())
            });
            for mut subscriber in ended {
                let user = subscriber.user.clone();
                if let Some(failure) = user.and_then(|user| why_ended(endings, &query.query, &user)) {
                    subscriber.fail(&failure.code, &failure.message);
                }
            }
        }
        self.sweep();
    }

    fn tell(&mut self, number: u64, review: &Review) {
        let Some(shared) = self.registry.get_mut(number) else {
            return;
        };
        let events = std::mem::take(&mut shared.untold);
        let query = &shared.evaluation.query.query;
        match texts(&events) {
            Ok(texts) => shared.subscribers.retain_mut(|subscriber| {
                if !is_permitted(subscriber, query, &events, review) {
                    return false;
                }
                if let Some(permit) = &mut subscriber.permit {
                    self.inputs.add(&query.env, number, permit);
                }
                subscriber.events(&texts)
            }),
            Err(failure) => {
                for mut subscriber in std::mem::take(&mut shared.subscribers) {
                    subscriber.fail(&failure.code, &failure.message);
                }
            }
        }
        if shared.subscribers.is_empty() {
            self.remove(number);
        }
    }

    fn remove(&mut self, number: u64) -> Option<Shared> {
        let shared = self.registry.remove(number)?;
        if self.by_key.get(&shared.key) == Some(&number) {
            self.by_key.remove(&shared.key);
        }
        Some(shared)
    }
}

/// Whether `change` says that the environment of a query has changed groups since the query's position.
pub(crate) fn is_move(change: &Change, position: Position, evaluation: &Evaluation) -> bool {
    change.kind == ChangeKind::Move && change.env == evaluation.query.query.env && position > evaluation.position
}

/// Whether `subscriber` may have `events` and go on. If not, it has been refused, or resumes once it is dropped.
fn is_permitted(subscriber: &mut Subscriber, query: &WatchQuery, events: &[Arc<Event>], review: &Review) -> bool {
    let Some(permit) = &mut subscriber.permit else {
        return true;
    };
    let confirmed = permit.confirm(query, events, review);
    confirmed.unwrap_or_else(|failure| {
        if failure.code == DENIED {
            let code = ErrorCode::CollectionPermissionDenied;
            subscriber.fail(code.as_str(), &failure.message);
        }
        false
    })
}

fn why_ended(endings: &[Ending], query: &WatchQuery, user: &EndUser) -> Option<Failure> {
    endings.iter().find_map(|ending| ending.ends(query, user))
}

/// Takes one change into a query that it may concern.
pub(crate) fn follow(
    source: &dyn ChangeSource,
    limits: &Limits,
    evaluation: &mut Evaluation,
    position: Position,
    change: &Images,
    events: &mut Vec<Arc<Event>>,
) -> Result<(), Failure> {
    match change.kind {
        ChangeKind::CreateCollection | ChangeKind::SetAccess | ChangeKind::Define => return Ok(()),
        // A new name is another collection to those who watch: rules and queries are found by name.
        ChangeKind::DropCollection | ChangeKind::RenameCollection if position > evaluation.position => {
            let message = "the watched collection was dropped or renamed";
            return Err(Failure::new(ErrorCode::DatabaseCollectionNotExist, message, Retry::Never));
        }
        _ => {}
    }
    if evaluation.step(position, change, events)? == Outcome::Refill {
        let query = &evaluation.query.query;
        let find = query.find(limits.documents_max, limits.spare_documents);
        let (documents, position) = source.find(query, find, limits, Instant::now() + REFILL_TIMEOUT)?;
        evaluation.refill(position, documents, change, events)?;
    }
    Ok(())
}

/// The texts of events.
pub(crate) fn texts(events: &[Arc<Event>]) -> Result<Texts, Failure> {
    events
        .iter()
        .map(|event| event.text())
        .collect::<Result<Vec<_>, _>>()
        .map(Into::into)
        .map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never))
}
