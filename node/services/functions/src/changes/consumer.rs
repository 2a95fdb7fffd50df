//! One trigger: follows the change log from the position stored in its document, and advances that position.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::json;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;
use yunbase_base::call::Failure;
use yunbase_base::functions::limits::{
    CHANGES_READ_PAUSE, DRAIN_TIME, POSITION_BYTES, POSITION_IDLE, POSITION_PAUSE, RETRY_PAUSE_MIN,
};
use yunbase_base::system_store::{Kept, Scope, SystemStore, unexpected};
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::ChangesError;
use yunbase_docdb_core::kv::StorageError;
use yunbase_docdb_core::op::{Op, OpReply};

use super::chains::{Chains, author_of};
use super::delivery::Delivery;
use super::event::event;
use super::ledger::{Ledger, PendingChange};
use super::log::{Read, SharedLog};
use super::matching::Matcher;
use super::place;
use crate::background::Background;
use crate::catch_up::Handled;
use crate::record::{CHANGES, ChangeRecord};

/// How soon the position is stored after a change of the collection that the trigger does not select. A restore lists the changes
/// after that position as possibly unhandled.
const SKIPPED_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);

/// Runs trigger `id` until `ending` is cancelled, then waits for the deliveries in progress.
pub(super) async fn follow(
    background: Arc<Background>,
    env: String,
    log: Arc<SharedLog>,
    chains: Arc<Mutex<Chains>>,
    id: String,
    ending: CancellationToken,
) {
    let scope = Background::scope(&env, &id);
    let kept = match load(&background.store, &scope, &id).await {
        Ok(Some(kept)) => kept,
        Ok(None) => return,
        Err(error) => return tracing::warn!(env, trigger = id, %error, "failed to read a trigger"),
    };
    let record = kept.record.clone();
    let matcher = Matcher::new(&env, &record.trigger);
    let (matcher, position) = match (matcher, place::parse(&record.position)) {
        (Ok(matcher), Some(position)) => (matcher, position),
        (matcher, _) => {
            let reason = matcher.err().unwrap_or_else(|| "the trigger has no change log position".to_owned());
            tracing::error!(env, trigger = id, reason, "trigger cannot run; redeploy its function");
            return ending.cancelled().await;
        }
    };
    let consumer = Consumer {
        ledger: Ledger::at(position),
        handled: background.progress.begin(&env, &id, position),
        matcher: Arc::new(matcher),
        delivery: Delivery::new(background.clone(), env, record, chains.clone(), ending.clone()),
        deliveries: JoinSet::new(),
        background,
        scope,
        log,
        chains,
        kept,
        saved_at: Instant::now(),
        has_ended: false,
        has_skipped: false,
        passed_bytes: 0,
        ending,
    };
    consumer.run().await;
}

/// Reads the record of a trigger, and stores the end of a handover that has none yet. `None` if it was removed or written meanwhile.
async fn load(store: &SystemStore, scope: &Scope, id: &str) -> Result<Option<Kept<ChangeRecord>>, Failure> {
    let Some(kept) = store.get::<ChangeRecord>(scope, CHANGES, id).await? else {
        return Ok(None);
    };
    let mut record = kept.record.clone();
    let Some(handover) = record.handover.as_mut().filter(|handover| handover.until.is_none()) else {
        return Ok(Some(kept));
    };
    let OpReply::Positioned { as_of, .. } = store.run(scope, Op::Positioned(Box::new(Op::ListCollections))).await?
    else {
        return Err(unexpected());
    };
    handover.until = Some(place::text(as_of));
    store.swap(scope, CHANGES, id, &kept, record).await
}

struct Consumer {
    background: Arc<Background>,
    scope: Scope,
    log: Arc<SharedLog>,
    chains: Arc<Mutex<Chains>>,
    /// The trigger's document as it was last read or written.
    kept: Kept<ChangeRecord>,
    ledger: Ledger,
    /// Tells waiting timers how far `ledger` has come.
    handled: Handled,
    matcher: Arc<Matcher>,
    delivery: Arc<Delivery>,
    deliveries: JoinSet<Option<PendingChange>>,
    saved_at: Instant,
    /// Whether a delivery finished since `saved_at`.
    has_ended: bool,
    /// Whether a change of the collection was read since `saved_at`.
    has_skipped: bool,
    /// Log bytes read since `saved_at`.
    passed_bytes: usize,
    ending: CancellationToken,
}

impl Consumer {
    async fn run(mut self) {
        let mut news = self.log.news();
        let ending = self.ending.clone();
        let (mut is_behind, mut read_at) = (true, Instant::now());
        while !ending.is_cancelled() {
            *self.handled.lock() = self.ledger.ended();
            let save_at = self.save_at();
            tokio::select! {
                () = ending.cancelled() => {}
                Some(ended) = self.deliveries.join_next() => self.end(ended),
                () = sleep_until(save_at.unwrap_or(read_at)), if save_at.is_some() => {
                    if let Err(error) = self.save().await {
                        tracing::warn!(env = self.scope.env, trigger = self.kept.record.id, %error, "failed to save the trigger position");
                        self.saved_at = Instant::now() + RETRY_PAUSE_MIN;
                    }
                }
                () = sleep_until(read_at), if is_behind && self.ledger.has_room() => {
                    let seen = *news.borrow_and_update();
                    let pause = match self.read().await {
                        Ok(read) => {
                            is_behind = read.has_more || read.as_of < seen;
                            if read.has_more { std::time::Duration::ZERO } else { CHANGES_READ_PAUSE }
                        }
                        Err(error) => {
                            tracing::warn!(env = self.scope.env, trigger = self.kept.record.id, %error, "failed to read the change log");
                            RETRY_PAUSE_MIN
                        }
                    };
                    read_at = Instant::now() + pause;
                }
                changed = news.changed(), if !is_behind => match changed {
                    Ok(()) => is_behind = true,
                    // The replica is gone; the new leader continues.
                    Err(_) => ending.cancelled().await,
                }
            }
        }
        let deadline = Instant::now() + DRAIN_TIME;
        while let Ok(Some(ended)) = timeout_at(deadline, self.deliveries.join_next()).await {
            if let Ok(Some(pending)) = ended {
                self.ledger.end(&pending);
                self.has_ended = true;
            }
        }
        if self.has_ended
            && let Err(error) = self.save().await
        {
            tracing::debug!(env = self.scope.env, trigger = self.kept.record.id, %error, "failed to save the final trigger position");
        }
    }

    /// Reads more changes and dispatches those that match.
    async fn read(&mut self) -> Result<Arc<Read>, ChangesError> {
        let after = self.ledger.read();
        let read = match self.log.read(&self.scope.env, &self.kept.record.trigger.collection, after).await {
            Err(ChangesError::TooOld { oldest }) => {
                self.lose(after, oldest).await;
                self.log.read(&self.scope.env, &self.kept.record.trigger.collection, self.ledger.read()).await?
            }
            read => read?,
        };
        if read.changes.iter().any(|(_, change)| self.matcher.is_in_collection(change)) {
            self.has_skipped = true;
            let (matcher, found) = (self.matcher.clone(), read.clone());
            let name = self.kept.record.trigger.name.clone();
            let (log, chains) = (self.log.clone(), self.chains.clone());
            let judge = move || {
                let new = found.changes.iter().filter(|(at, _)| *at > after);
                let wanted = new.filter(|(_, change)| matcher.wants(change));
                let pending = wanted.map(|(at, change)| {
                    let author = author_of(log.database(), change);
                    let depth = author.map_or(0, |author| chains.lock().depth(&author, change.now_ms));
                    PendingChange::new(*at, change, event(&name, change), depth)
                });
                pending.collect::<Vec<_>>()
            };
            let wanted = tokio::task::spawn_blocking(judge).await;
            for pending in wanted.map_err(|error| StorageError::io("failed to filter changes", error.into()))? {
                if let Some(pending) = self.ledger.add(pending) {
                    self.begin(pending);
                }
            }
        }
        self.ledger.pass(read.next);
        self.passed_bytes += read.bytes;
        Ok(read)
    }

    fn begin(&mut self, pending: PendingChange) {
        self.deliveries.spawn(self.delivery.clone().deliver(pending));
    }

    fn end(&mut self, ended: Result<Option<PendingChange>, JoinError>) {
        match ended {
            Ok(Some(pending)) => {
                self.has_ended = true;
                if let Some(next) = self.ledger.end(&pending) {
                    self.begin(next);
                }
            }
            // Only during shutdown.
            Ok(None) => {}
            Err(error) => {
                tracing::error!(env = self.scope.env, trigger = self.kept.record.id, %error, "delivery of a change to a function was aborted");
                self.ending.cancel();
            }
        }
    }

    /// Resumes at the current start of the log, and writes a dead letter for the lost changes.
    async fn lose(&mut self, after: Position, oldest: Position) {
        let trigger = &self.kept.record.trigger;
        let (after, up_to) = (place::text(after), place::text(oldest));
        let event = json!({
            "Type": "Database",
            "TriggerName": trigger.name,
            "Collection": trigger.collection,
            "Lost": { "After": after, "UpTo": up_to },
        });
        let message = "the changes between these positions were deleted before the trigger handled them, as happens when the disk stays full; check the collection for missed changes";
        let event = event.to_string().into();
        let buried =
            self.delivery.write_dead_letter(&event, (&self.kept.record.function, &up_to), 0, message.to_owned());
        if buried.await.is_some() {
            self.ledger.pass(oldest);
            self.has_ended = true;
        }
    }

    /// When the position is to be written next, if it has moved.
    fn save_at(&self) -> Option<Instant> {
        let (record, ended) = (&self.kept.record, self.ledger.ended());
        // The former function cannot be deleted before this is stored.
        if record.handover.as_ref().is_some_and(|handover| handover.is_complete(ended)) {
            return Some(self.saved_at + POSITION_PAUSE);
        }
        if place::text(ended) == record.position {
            return None;
        }
        let is_far = self.passed_bytes >= POSITION_BYTES;
        let pause = match self.has_ended || is_far {
            true => POSITION_PAUSE,
            false if self.has_skipped => SKIPPED_PAUSE,
            false => POSITION_IDLE,
        };
        Some(self.saved_at + pause)
    }

    async fn save(&mut self) -> Result<(), Failure> {
        let (store, id) = (&self.background.store, &self.kept.record.id);
        // A restore may have moved the stored position ahead.
        let position = self.ledger.ended().max(self.kept.record.processed().unwrap_or_default());
        let handover = self.kept.record.handover.clone().filter(|handover| !handover.is_complete(position));
        let moved = ChangeRecord { position: place::text(position), handover, ..self.kept.record.clone() };
        let swapped = store.swap(&self.scope, CHANGES, id, &self.kept, moved);
        match swapped.await? {
            Some(kept) => {
                self.kept = kept;
                self.saved_at = Instant::now();
                (self.has_ended, self.has_skipped) = (false, false);
                self.passed_bytes = 0;
            }
            // A deployment or another leader has written the record. If the trigger has changed, it restarts.
            None => match store.get::<ChangeRecord>(&self.scope, CHANGES, id).await? {
                Some(kept) if kept.record.trigger == self.kept.record.trigger => self.kept = kept,
                _ => self.ending.cancel(),
            },
        }
        Ok(())
    }
}
