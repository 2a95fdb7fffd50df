//! Restores an environment, or one collection, to a moment.
//!
//! Everything is written to a hidden area first and replaces the environment in one step, so a restore that fails changes
//! nothing. Each page and each segment is a step; the cluster records how many are done, from where a restore resumes.

mod absent;
mod access;
mod bans;
mod blocks;
mod catalog;
mod choose;
mod differences;
mod erasures;
mod everything;
mod later;
mod load;
mod losses;
mod lost;
mod lost_settings;
mod moment;
mod names;
mod notes;
mod payments;
mod policy;
mod revocations;
pub(crate) mod room;
mod secrets;
mod undone;
mod unhandled;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bson::{RawDocument, RawDocumentBuf, cstr, doc};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_bytes::ByteBuf;
use tonic::Code;
use yunbase_base::call::is_system;
use yunbase_base::state::{self, ERASURES, RESTORE_MARKER_PREFIX};
use yunbase_docdb_core::Position;
use yunbase_protocol::proto::{
    BeginRestoreRequest, CollectionPlan, DefineCollectionRequest, FinishRestoreRequest, RestoreId, RestorePlan,
};
use yunbase_server_proto::{
    CancelRestoreRequest, ReconcileRestoreRequest, RestoreNote, RunRestoreRequest, RunRestoreResponse,
};

pub use self::bans::{KEPT_BY, Returning, records_of_ban};
use self::blocks::Blocks;
use self::catalog::{Catalog, Tracked};
use self::choose::{Choice, choose};
use self::differences::Written;
use self::erasures::Erasures;
pub use self::erasures::{ERASURE_PREFIX, ERASURES_LOADED};
pub use self::everything::Everything;
use self::load::Loader;
use self::losses::Losses;
use self::lost::Lost;
pub use self::lost::{LOCKS_OUT, LostTimeline, OPERATOR_LINKS, OperatorAccess, REVOKED_PREFIX};
pub use self::lost_settings::{LOST_SETTING_PREFIX, LostSetting};
use self::notes::{USERS, documents_of};
use self::payments::Payments;
pub use self::policy::restored_policy;
pub use self::revocations::GAVE_UP_OPENID;
pub use self::secrets::with_secrets_of;
use self::undone::Deliveries;
use self::unhandled::{Backlog, TRIGGERS};
pub use self::unhandled::{UNHANDLED_FIELD, UNHANDLED_PREFIX, Unhandled, trigger_position};
use crate::chain::{Chain, Link};
use crate::cluster::{CLUSTER, Cluster, Retrying};
use crate::error::{Error, Result, shown};
use crate::format::{Collection, Event, Item, Kind, encode, object_path};
use crate::lock::Lock;
use crate::repository::Repository;

/// The kind of the note, and the id of a document in the marker, which say that the cluster does not continue the backup.
pub const OTHER_HISTORY: &str = "other_history";
const PAGES_AT_ONCE: usize = 4;
/// Nobody waits for a drill, and the app's writes queue behind its commits.
const DRILL_PAGES_AT_ONCE: usize = 1;
/// Steps between two records of progress, each of which costs a commit.
const CHECKPOINT_STEPS: u64 = 8;

/// `{"": _id}` of a document.
pub(crate) fn wrapped_id(document: &RawDocument) -> Option<RawDocumentBuf> {
    let mut wrapped = RawDocumentBuf::new();
    wrapped.append(cstr!(""), document.get("_id").ok()??);
    Some(wrapped)
}

/// A restore that has been checked, and has changed nothing yet.
pub struct Restore {
    pub(crate) chain: Chain,
    pub(crate) cluster: Retrying,
    pub(crate) id: RestoreId,
    plan: RestorePlan,
    pub(crate) notes: Vec<RestoreNote>,
    pub(crate) base: Vec<Collection>,
    pub(crate) links: Vec<Link>,
    /// The last change that is applied.
    pub(crate) end: Position,
    losses: Losses,
    pub(crate) blocks: Blocks,
    collections: BTreeMap<String, Tracked>,
    /// If only one collection is restored: the number of the collection of users. They are loaded into the marker, which is
    /// never adopted, so that the node can tell whose the documents were.
    owners: Option<usize>,
    /// The collection, if only one is restored.
    only: Option<String>,
    /// Empty if only one collection is restored.
    settings: Bytes,
    /// The erasures of users that the repository has from after the moment.
    erasures: Erasures,
    lost: Lost,
    payments: Payments,
    deliveries: Deliveries,
    written: Written,
    unhandled: Vec<Unhandled>,
}

impl Restore {
    /// Finds the backup, reads its changes up to the moment, and compares it with the cluster.
    pub fn prepare<'a>(
        repository: &'a Repository,
        cluster: Arc<dyn Cluster>,
        request: &'a RunRestoreRequest,
    ) -> BoxFuture<'a, Result<Self>> {
        Box::pin(async move {
            if !["", "present", "backup"].contains(&request.access.as_str()) {
                return Err(Error::Invalid(format!("`access` is `{:.40}`; use `present` or `backup`", request.access)));
            }
            let (mut restore, present) = Self::read(repository, Retrying(cluster), request).await?;
            restore.refuse_fallback(request)?;
            if let Some(present) = &present {
                Box::pin(restore.choose_access(&request.access, present)).await?;
                restore.notes.extend(differences::of_definitions(
                    &restore.collections,
                    present,
                    restore.only.is_none(),
                ));
            }
            Box::pin(restore.revoke_in_settings()).await?;
            Box::pin(restore.find_lost_revocations()).await?;
            // A drill never finishes its restore.
            if restore.chain.env != CLUSTER && !crate::drill::is_scratch(&restore.plan.target) {
                let (erasures, damaged) = restore.later_erasures().await?;
                restore.erasures = erasures;
                let text =
                    "erasures of users and revocations may be missing, so repeat them; these later backups are damaged";
                restore.notes.extend(notes::note("unread_erasures", text, damaged));
                Box::pin(restore.read_later_payments()).await?;
            }
            let effects = restore.effects().await?;
            restore.notes.extend(effects);
            Ok(restore)
        })
    }

    /// Returns the restore, and the collections of its target if that exists.
    async fn read(
        repository: &Repository,
        cluster: Retrying,
        options: &RunRestoreRequest,
    ) -> Result<(Self, Option<BTreeMap<String, RawDocumentBuf>>)> {
        let request = options.restore.clone().unwrap_or_default();
        let at_ms = Some(request.at_ms).filter(|at_ms| *at_ms != 0);
        let Choice { chain, base, mut notes, dated_from, earlier } =
            choose(repository, &cluster, (&request.env, at_ms), options).await?;
        let (head, losses) = (&chain.head, Losses::new(options.skips_damaged));
        let mut catalog = Catalog::new(&base);
        // The last moment includes everything that was stored, whatever the clocks said.
        let limit_ms = at_ms.filter(|at_ms| *at_ms < head.until_ms);
        let limit = limit_ms.map(|limit_ms| (dated_from, limit_ms));
        let triggers = documents_of(&chain, &base, TRIGGERS).await;
        // The restore itself reports a damaged page.
        let triggers = triggers.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
        let mut backlog = Backlog::new(base.iter().find(|one| one.name == TRIGGERS), &triggers);
        let (mut deliveries, mut written) = (Deliveries::default(), Written::new());
        let mut dropped_at_ms = None;
        let mut follow = |event: &Event| {
            if absent::ends(event, &request.collection) {
                dropped_at_ms = Some(event.at_ms);
            }
            catalog.apply(event);
            backlog.apply(event);
            deliveries.apply(event);
            written.apply(event);
        };
        let (links, end) = scan(&chain, &mut follow, limit, &losses).await?;
        let at_ms = at_ms.unwrap_or(head.until_ms);

        let (mut collections, only) = (catalog.by_name, &request.collection);
        let (mut settings, mut owners) = (ByteBuf::new(), None);
        let blocks = Box::pin(Blocks::of(&chain)).await?;
        let pending = blocks.note().filter(|_| only.is_empty());
        if only.is_empty() {
            let is_everything = dated_from == moment::END;
            let at_ms = if is_everything { head.until_ms } else { at_ms };
            settings = settings_at(&chain, at_ms, &losses).await?;
        } else {
            owners = collections.get(USERS).map(|users| users.number);
            // The node needs the erasures of that moment to know which to repeat.
            collections.retain(|name, _| (name == only && !is_system(name)) || name == ERASURES);
            if collections.keys().all(|name| name == ERASURES) {
                return Err(Box::pin(absent::refusal((&chain.env, only), at_ms, dropped_at_ms, &earlier)).await);
            }
        }

        let target = Some(&request.target).filter(|target| !target.is_empty());
        let target = target.unwrap_or(&request.env).clone();
        let present = present(&cluster, &target, only.is_empty()).await?;
        if present.is_none() && cluster.history(&target, &[]).await?.deletion == "retained" {
            return Err(Error::Busy(format!(
                "the name `{target}` belongs to a deleted environment; use --as, or run `yunbase env restore {target}` or `yunbase env purge {target} --yes`"
            )));
        }
        let plan = RestorePlan {
            target: target.clone(),
            creates_environment: present.is_none(),
            at_ms,
            collections: compare(&target, &collections, present.clone().unwrap_or_default(), only.is_empty()),
        };
        let names: Vec<String> = links.iter().filter_map(|link| Some(link.segment?.name())).collect();
        let mut content = encode(&(&chain.env, &chain.id, names, end, only, &settings));
        // Loading the users adds steps.
        content.extend(owners.map(|_| 1_u8));
        // An earlier run has left the rules of its choice in the area.
        content.extend((options.access == "present").then_some(2_u8));
        // Such a restore is never resumed, because it could not report what the earlier run had left out.
        if options.skips_damaged || pending.is_some() {
            content.extend(rand::random::<[u8; 16]>());
        }
        notes.extend(pending);
        let id = RestoreId { env: target, plan: hex::encode(repository.id("plan", &content)), run: rand::random() };
        let settings = settings.into_vec().into();
        let restore = Self {
            chain,
            cluster,
            id,
            plan,
            notes,
            base,
            links,
            end,
            losses,
            blocks,
            collections,
            owners,
            only: (!only.is_empty()).then(|| only.clone()),
            settings,
            erasures: Erasures::new(),
            lost: Lost::default(),
            payments: Payments::new(),
            deliveries,
            written,
            unhandled: if only.is_empty() { backlog.into_changes() } else { Vec::new() },
        };
        Ok((restore, present))
    }

    /// The plan, with its source and its notes.
    pub fn describe(&self) -> RunRestoreResponse {
        RunRestoreResponse {
            plan: Some(self.plan.clone()),
            source: Some(self.chain.stored()),
            notes: self.notes.clone(),
        }
    }

    /// What the restore will change.
    pub fn plan(&self) -> &RestorePlan {
        &self.plan
    }

    /// Runs or resumes the restore, and returns what could not be restored. `progress` receives the steps done and in all.
    pub fn run(self, progress: &(dyn Fn(u64, u64) + Sync)) -> BoxFuture<'_, Result<Vec<String>>> {
        Box::pin(async move {
            self.check_access()?;
            self.check_room().await?;
            let outcome = match self.locked(Box::pin(self.stage(progress))).await {
                Ok((steps, problems)) => self.finish(steps).await.map(|()| problems),
                Err(error) => Err(error),
            };
            // Keeping the area for a later attempt would leave the disk nearly full, and a refused restore would be refused again.
            if matches!(&outcome, Err(error) if error.has_code(Code::ResourceExhausted) || error.splits_payments()) {
                // If this fails, `doctor` reports the unfinished restore.
                drop(self.cancel().await);
            }
            outcome
        })
    }

    /// Deletes the hidden area. Returns `false` if another restore has taken it over.
    pub(crate) async fn cancel(&self) -> Result<bool> {
        let request = CancelRestoreRequest { env: self.id.env.clone(), plan: self.id.plan.clone(), dry_run: false };
        Ok(self.cluster.cancel_restore(request).await?.cancelled)
    }

    /// Keeps prunes from starting during `work`.
    pub(crate) async fn locked<T>(&self, work: BoxFuture<'_, T>) -> T {
        let lock = Lock::for_restore(&self.chain.repository, &self.chain.env).await;
        let outcome = work.await;
        if let Some(lock) = lock {
            lock.release().await;
        }
        outcome
    }

    /// Fills the hidden area. Returns the number of steps, and what could not be restored.
    pub(crate) async fn stage(&self, progress: &(dyn Fn(u64, u64) + Sync)) -> Result<(u64, Vec<String>)> {
        let begin =
            BeginRestoreRequest { restore: Some(self.id.clone()), creates_environment: self.plan.creates_environment };
        let done = self.cluster.begin_restore(begin).await?.steps_done;
        for (name, tracked) in &self.collections {
            if let Some(definition) = tracked.early_definition() {
                // An index that fails here is tried again, and reported, with the whole definition.
                self.define(name, definition.as_bytes()).await?;
            }
        }
        let (steps, damaged_files) = self.load(done, progress).await?;

        let mut problems = self.losses.describe();
        problems.extend(self.blocks.describe());
        if damaged_files > 0 {
            problems.push(format!(
                "{damaged_files} files were already damaged when they were backed up; `yunbase storage verify` lists those that exist"
            ));
        }
        for (name, tracked) in &self.collections {
            problems.extend(self.define(name, &tracked.definition).await?);
        }
        Ok((steps, problems))
    }

    fn marker(&self) -> String {
        format!("{RESTORE_MARKER_PREFIX}{}", self.id.plan)
    }

    /// Gives the node what it cannot find in the restored documents.
    async fn write_marker(&self) -> Result<()> {
        let mut documents =
            vec![doc! { "_id": ERASURES_LOADED, "at_ms": self.plan.at_ms, "collection": self.only.as_deref() }];
        if self.notes.iter().any(|note| note.kind == OTHER_HISTORY) {
            documents.push(doc! { "_id": OTHER_HISTORY });
        }
        for (id, erasure) in &self.erasures {
            documents.push(doc! { "_id": format!("{ERASURE_PREFIX}{id}"), "erasure": erasure });
        }
        for (number, change) in self.unhandled.iter().enumerate() {
            let change = bson::serialize_to_bson(change).map_err(|error| Error::Invalid(error.to_string()))?;
            documents.push(doc! { "_id": format!("{UNHANDLED_PREFIX}{number:08}"), "change": change });
        }
        documents.extend(Box::pin(self.list_undone()).await?);
        documents.extend(self.list_revoked());
        documents.extend(self.list_lost_settings()?);
        let marker = self.marker();
        let writes = documents.iter().filter_map(|document| {
            let (document, contents) = (document.to_vec().ok()?.into(), Vec::new());
            Some((&*marker, Kind::Put(Item { document, contents })))
        });
        // Above the numbers that loading has used.
        self.loader(1 << 62).changes(writes.collect()).await
    }

    fn loader(&self, sequence: u64) -> Loader<'_> {
        Loader {
            chain: &self.chain,
            cluster: &self.cluster,
            id: &self.id,
            losses: &self.losses,
            blocks: &self.blocks,
            sequence: sequence.into(),
        }
    }

    async fn finish(&self, steps: u64) -> Result<()> {
        if self.chain.env != CLUSTER {
            if Box::pin(self.lacks_original()).await? {
                Box::pin(self.revoke_in_area()).await?;
            }
            Box::pin(self.update_secrets_in_area()).await?;
            Box::pin(self.write_later_payments()).await?;
            self.write_marker().await?;
        }
        let settings = match &self.lost.of_cluster {
            Some(lost) if self.chain.env == CLUSTER => lost.added_to(&self.settings)?,
            _ => self.settings.clone(),
        };
        let request =
            ReconcileRestoreRequest { restore: Some(self.id.clone()), source: self.chain.env.clone(), settings };
        while !self.cluster.reconcile_restore(request.clone()).await?.is_done {}
        let ReconcileRestoreRequest { restore, source, settings } = request;
        let finish = FinishRestoreRequest { restore, steps, source, settings };
        self.cluster.finish_restore(finish).await?;
        Box::pin(self.revoke_in_cluster()).await
    }

    /// Applies a definition, waits for its indexes, and returns what could not be applied.
    async fn define(&self, collection: &str, definition: &[u8]) -> Result<Vec<String>> {
        let request = DefineCollectionRequest {
            restore: Some(self.id.clone()),
            collection: collection.to_owned(),
            definition: Bytes::copy_from_slice(definition),
        };
        loop {
            let defined = self.cluster.define_collection(request.clone()).await?;
            if defined.is_ready {
                return Ok(defined.problems);
            }
        }
    }

    /// Writes all documents but those of the first `done` steps. Returns the number of steps and of damaged files.
    async fn load(&self, done: u64, progress: &(dyn Fn(u64, u64) + Sync)) -> Result<(u64, u64)> {
        let (loader, marker) = (&self.loader(0), self.marker());
        let names = self.collections.iter();
        let mut names: HashMap<usize, &str> = names.map(|(name, one)| (one.number, &**name)).collect();
        names.extend(self.owners.map(|number| (number, marker.as_str())));
        let mut pages = Vec::new();
        for (number, collection) in self.base.iter().enumerate() {
            if let Some(name) = names.get(&number) {
                pages.extend(collection.pages.iter().map(|page| (*name, *page)));
            }
        }
        // The last step is empty, so that there always is one.
        let steps = (pages.len() + self.links.len()) as u64 + 1;
        let checkpoint = |step: u64| async move {
            progress(step, steps);
            match step.is_multiple_of(CHECKPOINT_STEPS) || step == steps {
                true => loader.commit(Vec::new(), step).await,
                false => Ok(()),
            }
        };

        let mut damaged_files = pages.iter().map(|(_, page)| page.damaged_files).sum();
        let mut step = done.min(pages.len() as u64);
        let loads = pages[step as usize..].iter();
        let loads: Vec<_> = loads.map(|(name, page)| loader.page(name, *page)).collect();
        let at_once = match self.blocks.sample {
            Some(_) => DRILL_PAGES_AT_ONCE,
            None => PAGES_AT_ONCE,
        };
        let mut loads = stream::iter(loads).buffered(at_once);
        while loads.try_next().await?.is_some() {
            step += 1;
            checkpoint(step).await?;
        }

        let mut catalog = Catalog::new(&self.base);
        let mut segments = self.chain.read(self.links.clone());
        while let Some(events) = segments.try_next().await? {
            let mut changes = Vec::new();
            for event in events.into_iter().filter(|event| event.position <= self.end) {
                let name = catalog.apply(&event).and_then(|number| names.get(&number));
                let is_damaged = matches!(&event.kind, Kind::Put(item) if item.is_damaged());
                damaged_files += u64::from(is_damaged && name.is_some());
                changes.extend(name.map(|name| (*name, event.kind)));
            }
            step += 1;
            if step > done {
                loader.changes(changes).await?;
                checkpoint(step).await?;
            }
        }
        checkpoint(steps).await?;
        Ok((steps, damaged_files))
    }
}

/// The settings that applied at `at_ms`. If they are damaged and may be skipped, the nearest intact ones.
async fn settings_at(chain: &Chain, at_ms: i64, losses: &Losses) -> Result<ByteBuf> {
    let mut versions = chain.head.settings.clone();
    versions.reverse();
    // The last moment has the last settings, whatever the clocks said.
    if at_ms < chain.head.until_ms {
        versions.sort_by_key(|(from_ms, _)| (*from_ms > at_ms, from_ms.abs_diff(at_ms)));
    }
    for (number, (_, id)) in (1..).zip(&versions) {
        match chain.repository.get(&object_path(&chain.env, id)).await {
            Err(error) if number < versions.len() => {
                losses.accept(error, "one version of the policy, aliases and keys")?;
            }
            outcome => return outcome,
        }
    }
    Ok(ByteBuf::new())
}

/// Passes the changes up to `limit` to `follow`. Returns the links that hold them, and the last one's position.
///
/// The restore ends before the first change, from the limit's position on, that is later than the limit's time. All changes
/// of a transaction have the same time, so none is split.
async fn scan(
    chain: &Chain,
    follow: &mut (dyn FnMut(&Event) + Send),
    limit: Option<(Position, i64)>,
    losses: &Losses,
) -> Result<(Vec<Link>, Position)> {
    let (stored, head, mut intact) = (chain.links().await?, &chain.head, Vec::new());
    let (mut end, mut end_ms) = (head.start, head.from_ms);
    let mut reads = chain.read(stored.clone()).zip(stream::iter(stored));
    'links: while let Some((events, link)) = reads.next().await {
        let events = match events {
            Ok(events) => events,
            Err(error) => {
                let what = format!("the first changes after {}, which may include deletions and rules", shown(end_ms));
                losses.accept(error, &what)?;
                continue;
            }
        };
        intact.push(link);
        for event in events {
            let is_late = limit.is_some_and(|(from, limit_ms)| event.position >= from && event.at_ms > limit_ms);
            if event.position > head.whole || (is_late && event.position > head.consistent) {
                break 'links;
            }
            follow(&event);
            (end, end_ms) = (event.position, event.at_ms);
        }
    }
    intact.retain(|link| link.after < end);
    Ok((intact, end))
}

/// The description of each collection of `env`; `None` if it does not exist and may be created.
async fn present(cluster: &Retrying, env: &str, may_create: bool) -> Result<Option<BTreeMap<String, RawDocumentBuf>>> {
    match cluster.collections(env).await {
        Err(error) if error.has_code(Code::NotFound) && may_create => Ok(None),
        described => described.map(Some),
    }
}

fn compare(
    env: &str,
    restored: &BTreeMap<String, Tracked>,
    present: BTreeMap<String, RawDocumentBuf>,
    is_whole: bool,
) -> Vec<CollectionPlan> {
    let count = |described: RawDocumentBuf| described.get_i64("count").map_or(0, i64::unsigned_abs);
    let mut present: BTreeMap<_, _> = present.into_iter().map(|(name, one)| (name, count(one))).collect();
    let mut plans = Vec::new();
    for (name, tracked) in restored {
        let now = present.remove(name);
        plans.push(CollectionPlan {
            name: name.clone(),
            action: now.map_or("create", |_| "replace").to_owned(),
            documents_now: now.unwrap_or(0),
            documents_in_backup: tracked.documents,
            changes: tracked.changes,
        });
    }
    let dropped = present.into_iter().filter(|_| is_whole);
    plans.extend(dropped.map(|(name, documents_now)| CollectionPlan {
        name,
        action: "drop".to_owned(),
        documents_now,
        ..CollectionPlan::default()
    }));
    let is_kept = |name: &str| state::find(env, name).is_some_and(|row| row.is_kept() || env == CLUSTER);
    plans.retain(|plan| !is_kept(&plan.name) || (plan.action == "create" && is_whole && env != CLUSTER));
    plans.sort_by_key(|plan| (is_system(&plan.name), plan.name.clone()));
    plans
}
