//! Restores an environment, or one collection, to a moment.
//!
//! Everything is written to a hidden area first and replaces the environment in one step, so a restore that fails changes
//! nothing. Each page and each segment is a step; the cluster records how many are done, from where a restore resumes.

mod catalog;
mod load;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bson::{RawDocument, RawDocumentBuf, cstr};
use bytes::Bytes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_bytes::ByteBuf;
use tonic::Code;
use yunbase_client::proto::{
    BeginBackupRequest, BeginRestoreRequest, CollectionPlan, DefineCollectionRequest,
    FinishRestoreRequest, RestoreId, RestorePlan, StartRestoreRequest,
};
use yunbase_docdb_core::Position;

use self::catalog::{Catalog, Tracked};
use self::load::Loader;
use crate::chain::{Chain, linked};
use crate::cluster::{Cluster, Retrying};
use crate::error::{Error, Result, shown};
use crate::format::{Collection, Segment, encode, object_path};
use crate::repository::Repository;

const PAGES_AT_ONCE: usize = 4;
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
    chain: Chain,
    cluster: Retrying,
    id: RestoreId,
    plan: RestorePlan,
    base: Vec<Collection>,
    segments: Vec<(Position, Segment)>,
    /// The last change that is applied.
    end: Position,
    collections: BTreeMap<String, Tracked>,
    /// Empty if only one collection is restored.
    settings: Bytes,
}

impl Restore {
    /// Finds the backup, reads its changes up to the moment, and compares it with the cluster.
    pub async fn prepare(
        repository: &Repository,
        cluster: Arc<dyn Cluster>,
        request: &StartRestoreRequest,
    ) -> Result<Self> {
        let at_ms = Some(request.at_ms).filter(|at_ms| *at_ms != 0);
        let chain = choose(
            Chain::all(repository, &request.env).await?,
            &request.env,
            at_ms,
        )?;
        let (head, base) = (&chain.head, chain.base().await?);
        let mut catalog = Catalog::new(&base);
        // The last moment includes everything that was stored, whatever the clocks said.
        let limit_ms = at_ms.filter(|at_ms| *at_ms < head.until_ms);
        let (segments, end) = scan(&chain, &mut catalog, limit_ms).await?;
        let at_ms = at_ms.unwrap_or(head.until_ms);

        let (mut collections, only) = (catalog.by_name, &request.collection);
        let mut settings = ByteBuf::new();
        if only.is_empty() {
            let in_force = head.settings.iter().rfind(|(from_ms, _)| *from_ms <= at_ms);
            if let Some((_, id)) = in_force.or(head.settings.first()) {
                settings = repository.get(&object_path(&chain.env, id)).await?;
            }
        } else {
            collections.retain(|name, _| name == only && !is_system(name));
            if collections.is_empty() {
                return Err(Error::NotFound(format!(
                    "environment `{}` had no collection `{only}` at {}; choose another moment",
                    chain.env,
                    shown(at_ms)
                )));
            }
        }

        let cluster = Retrying(cluster);
        let target = Some(&request.target).filter(|target| !target.is_empty());
        let target = target.unwrap_or(&request.env).clone();
        let present = present(&cluster, &target, only.is_empty()).await?;
        let plan = RestorePlan {
            target: target.clone(),
            creates_environment: present.is_none(),
            at_ms,
            collections: compare(&collections, present.unwrap_or_default(), only.is_empty()),
        };
        let names: Vec<String> = segments.iter().map(|(_, one)| one.name()).collect();
        let content = encode(&(&chain.env, &chain.id, names, end, only, &settings));
        let id = RestoreId {
            env: target,
            plan: hex::encode(repository.id("plan", &content)),
            run: rand::random(),
        };
        Ok(Self {
            chain,
            cluster,
            id,
            plan,
            base,
            segments,
            end,
            collections,
            settings: settings.into_vec().into(),
        })
    }

    /// What the restore will change.
    pub fn plan(&self) -> &RestorePlan {
        &self.plan
    }

    /// Runs or resumes the restore, and returns what could not be restored. `progress` receives the steps done and in all.
    pub async fn run(self, progress: &(dyn Fn(u64, u64) + Sync)) -> Result<Vec<String>> {
        let restore = || Some(self.id.clone());
        let begin = BeginRestoreRequest {
            restore: restore(),
            creates_environment: self.plan.creates_environment,
        };
        let done = self.cluster.begin_restore(begin).await?.steps_done;
        for (name, tracked) in &self.collections {
            if let Some(definition) = tracked.early_definition() {
                // An index that fails here is tried again, and reported, with the whole definition.
                self.define(name, definition.as_bytes()).await?;
            }
        }
        let (steps, damaged_files) = self.load(done, progress).await?;

        let mut problems = Vec::new();
        if damaged_files > 0 {
            problems.push(format!(
                "{damaged_files} files were already damaged when they were backed up; `yunbase storage verify` lists those that exist"
            ));
        }
        for (name, tracked) in &self.collections {
            problems.extend(self.define(name, &tracked.definition).await?);
        }
        let finish = FinishRestoreRequest {
            restore: restore(),
            steps,
            source: self.chain.env.clone(),
            settings: self.settings.clone(),
        };
        self.cluster.finish_restore(finish).await?;
        Ok(problems)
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
        let loader = &Loader {
            chain: &self.chain,
            cluster: &self.cluster,
            id: &self.id,
            sequence: 0.into(),
        };
        let names = self.collections.iter();
        let names: HashMap<usize, &str> = names.map(|(name, one)| (one.number, &**name)).collect();
        let mut pages = Vec::new();
        for (number, collection) in self.base.iter().enumerate() {
            if let Some(name) = names.get(&number) {
                pages.extend(collection.pages.iter().map(|page| (*name, page.id)));
            }
        }
        // The last step is empty, so that there always is one.
        let steps = (pages.len() + self.segments.len()) as u64 + 1;
        let checkpoint = |step: u64| async move {
            progress(step, steps);
            match step.is_multiple_of(CHECKPOINT_STEPS) || step == steps {
                true => loader.commit(Vec::new(), step).await,
                false => Ok(()),
            }
        };

        let (mut step, mut damaged_files) = (done.min(pages.len() as u64), 0);
        let loads = pages[step as usize..].iter();
        let loads: Vec<_> = loads.map(|(name, id)| loader.page(name, *id)).collect();
        let mut loads = stream::iter(loads).buffered(PAGES_AT_ONCE);
        while let Some(damaged) = loads.try_next().await? {
            (step, damaged_files) = (step + 1, damaged_files + damaged);
            checkpoint(step).await?;
        }

        let mut catalog = Catalog::new(&self.base);
        let mut segments = self.chain.read(self.segments.clone());
        while let Some(events) = segments.try_next().await? {
            let mut changes = Vec::new();
            for event in events
                .into_iter()
                .filter(|event| event.position <= self.end)
            {
                let name = catalog.apply(&event).and_then(|number| names.get(&number));
                changes.extend(name.map(|name| (*name, event.kind)));
            }
            step += 1;
            if step > done {
                damaged_files += loader.changes(changes).await?;
                checkpoint(step).await?;
            }
        }
        checkpoint(steps).await?;
        Ok((steps, damaged_files))
    }
}

fn is_system(collection: &str) -> bool {
    collection.starts_with("_sys.")
}

/// The backup that reaches furthest, or the newest that contains `at_ms`.
fn choose(chains: Vec<Chain>, env: &str, at_ms: Option<i64>) -> Result<Chain> {
    let none = || {
        Error::NotFound(format!(
            "the repository has no backup of environment `{env}`"
        ))
    };
    let Some(at_ms) = at_ms.filter(|_| !chains.is_empty()) else {
        let chains = chains.into_iter();
        return chains
            .max_by_key(|chain| chain.head.until_ms)
            .ok_or_else(none);
    };
    let ends = chains.iter().map(|chain| chain.head.until_ms);
    let starts = chains.iter().map(|chain| chain.head.from_ms);
    let nearest = [
        ends.filter(|end| *end < at_ms).max(),
        starts.filter(|start| *start > at_ms).min(),
    ];
    let nearest: Vec<String> = nearest.into_iter().flatten().map(shown).collect();
    let contains = |chain: &Chain| (chain.head.from_ms..=chain.head.until_ms).contains(&at_ms);
    chains.into_iter().rfind(contains).ok_or_else(|| {
        Error::NotFound(format!(
            "no backup of environment `{env}` contains {}; the nearest restorable moment is {}",
            shown(at_ms),
            nearest.join(" or ")
        ))
    })
}

/// Applies the changes up to `limit_ms` to `catalog`. Returns the segments that hold them, and the last one's position.
///
/// Commit times can go backwards, so the restore ends before the first change that is later than the limit. All changes of
/// a transaction have the same time, so none is split.
async fn scan(
    chain: &Chain,
    catalog: &mut Catalog,
    limit_ms: Option<i64>,
) -> Result<(Vec<(Position, Segment)>, Position)> {
    let (stored, is_complete) = chain.segments().await?;
    let (mut segments, head) = (linked(&stored), &chain.head);
    let (mut end, mut is_cut) = (head.start, false);
    let mut reads = chain.read(segments.clone());
    while !is_cut && let Some(events) = reads.try_next().await? {
        for event in events {
            let is_late = limit_ms.is_some_and(|limit_ms| event.at_ms > limit_ms);
            is_cut = event.position > head.whole || (is_late && event.position > head.consistent);
            if is_cut {
                break;
            }
            catalog.apply(&event);
            end = event.position;
        }
    }
    if !is_cut && !is_complete {
        return Err(chain.gap());
    }
    segments.retain(|(after, segment)| (*after).max(segment.after) < end);
    Ok((segments, end))
}

/// The document count of each collection of `env`; `None` if it does not exist and may be created.
async fn present(
    cluster: &Retrying,
    env: &str,
    may_create: bool,
) -> Result<Option<BTreeMap<String, u64>>> {
    let env = env.to_owned();
    let begun = match cluster.begin_backup(BeginBackupRequest { env }).await {
        Err(Error::Cluster(status)) if status.code() == Code::NotFound && may_create => {
            return Ok(None);
        }
        begun => begun?,
    };
    let counts = begun.collections.iter().filter_map(|described| {
        let described = RawDocument::from_bytes(described).ok()?;
        let (name, count) = (described.get_str("name"), described.get_i64("count"));
        Some((name.ok()?.to_owned(), count.ok()?.unsigned_abs()))
    });
    Ok(Some(counts.collect()))
}

fn compare(
    restored: &BTreeMap<String, Tracked>,
    mut present: BTreeMap<String, u64>,
    is_whole: bool,
) -> Vec<CollectionPlan> {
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
    // An environment that exists keeps its audit log.
    plans.retain(|plan| plan.name != "_sys.audit" || plan.action == "create");
    plans.sort_by_key(|plan| (is_system(&plan.name), plan.name.clone()));
    plans
}
