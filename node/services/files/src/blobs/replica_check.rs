//! Checks that every chunk referenced by a manifest is on its replicas, and has missing copies restored.
//!
//! The leader of an environment's group checks its files soon after members change or return (`rechecks`), at the next interval
//! after an incident on any node (`activity`) or a check that found a problem, and otherwise rarely.
//! Within a step, the chunks with the fewest copies are repaired first. While a node is leaving, checks (audits) repeat
//! until files no longer need it (`departures`).

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use yunbase_base::cluster::drills::is_scratch_area;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::leadership::Lead;
use yunbase_chunkstore::ChunkHash;
use yunbase_consensus_types::GroupId;
use yunbase_net::peer_proto::{ChunkState, GroupFiles};

use super::Blobs;
use super::collect::Collector;
use super::departures::{Answers, Departures, Due, older_uploads};
use super::rechecks::{Rechecks, View};
use crate::error::StorageResult;
use crate::manifests::Manifests;
use crate::record::Content;

/// Maximum number of lost files that a report names.
const NAMES_MAX: usize = 100;
/// Chunks checked per step.
const STEP: usize = 4096;
/// Copies per fetch call to a replica, which is subject to the repair rate limit.
const FETCH_STEP: usize = 512;
/// Intervals between audits while nothing happens: a day by default.
const QUIET_INTERVALS: u32 = 144;
/// Interval between probes of leaving nodes, so that a live one is not taken for dead during a long audit.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between checks whether an audit is due.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What an audit has found so far.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// Contents: files, deleted ones that can be restored, and parts of uploads.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Referenced chunks, deduplicated within each step only.
    pub chunks: u64,
    /// Copies that were missing.
    pub missing_copies: u64,
    /// Copies that were damaged.
    pub damaged_copies: u64,
    /// Copies that were made meanwhile.
    pub repaired_copies: u64,
    /// Required copies that could not be created or confirmed, excluding those of lost chunks.
    pub unmade_copies: u64,
    /// Chunks with no intact copy on any responding node.
    pub lost_chunks: u64,
    /// The first files that reference lost chunks.
    pub lost_files: Vec<String>,
    /// Unreferenced chunks that neither the grace period nor a download protects. The next collections delete them.
    pub unnamed_chunks: u64,
    /// Nodes that did not answer: what they have is not known.
    pub unreachable: BTreeSet<u64>,
}

impl VerifyReport {
    /// Whether everything is as it should be.
    pub fn is_clean(&self) -> bool {
        self.missing_copies == 0
            && self.damaged_copies == 0
            && self.lost_chunks == 0
            && self.unnamed_chunks == 0
            && self.unreachable.is_empty()
    }
}

/// This node's audit status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditStatus {
    /// Audits completed since startup.
    pub finished: u64,
    /// Contents checked so far by the running audit.
    pub files: u64,
    /// What the last one found, of all environments.
    pub last: VerifyReport,
    /// Results per group while nodes are leaving.
    pub groups: Vec<GroupFiles>,
}

/// Chunks to check, with the files that reference them.
type Waiting = HashMap<ChunkHash, Vec<Arc<str>>>;

/// The environments that this node checks, and the incident counter of each node that responds.
type Circumstances = (Vec<String>, Vec<(u64, Option<u64>)>);

/// Audits.
pub struct Auditor {
    blobs: Blobs,
    manifests: Manifests,
    map: SharedMap,
    finished: watch::Sender<u64>,
    files: AtomicU64,
    last: Mutex<VerifyReport>,
    departures: Mutex<Departures>,
    rechecks: Mutex<Rechecks>,
    /// Signals that a node or a disk has joined, and lacks its copies.
    pub(crate) joined: Notify,
}

impl Auditor {
    /// An auditor of the files of all environments.
    pub fn new(blobs: Blobs, manifests: Manifests, map: SharedMap) -> Self {
        Self {
            blobs,
            manifests,
            map,
            finished: watch::Sender::new(0),
            files: AtomicU64::new(0),
            last: Mutex::default(),
            departures: Mutex::default(),
            rechecks: Mutex::default(),
            joined: Notify::new(),
        }
    }

    /// The status.
    pub fn status(&self) -> AuditStatus {
        AuditStatus {
            finished: *self.finished.borrow(),
            files: self.files.load(Ordering::Relaxed),
            last: self.last.lock().clone(),
            groups: self.departures.lock().files(),
        }
    }

    /// An estimate of the copies that new or returning nodes still lack, if this node stores `chunks`.
    pub(crate) fn missing_copies(&self, chunks: u64) -> u64 {
        self.rechecks.lock().missing_copies(chunks)
    }

    /// Notifies whenever an audit completes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.finished.subscribe()
    }

    /// Audits until the node stops.
    pub fn run(self: Arc<Self>, lead: Arc<dyn Lead>, mut stopping: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let work = async {
                self.rechecks.lock().schedule(Instant::now());
                self.recheck_due().await;
                loop {
                    // A leaving node may be dead, and waiting for its report would delay its removal.
                    let mut before = None;
                    if self.blobs.leaving().is_empty() {
                        before = Some(self.circumstances(&*lead).await);
                    }
                    let is_clean = self.audit_led(&*lead).await;
                    tokio::select! {
                        () = self.next_due(&*lead, before.filter(|_| is_clean)) => {}
                        () = self.recheck_due() => {}
                        () = self.departures_due(&*lead) => {}
                    }
                }
            };
            let listening = async {
                loop {
                    yunbase_jobs::pause(PROBE_INTERVAL).await;
                    self.older_uploads(&self.blobs.leaving()).await;
                }
            };
            tokio::select! {
                () = work => {}
                () = listening => {}
                () = self.observe(&*lead) => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
        })
    }

    /// The environments and areas whose files must be whole.
    fn audited(&self) -> Vec<(String, GroupId)> {
        let mut all = self.map.with_chunks();
        all.retain(|(name, _)| !is_scratch_area(name));
        all
    }

    async fn circumstances(&self, lead: &dyn Lead) -> Circumstances {
        let mut envs = self.audited();
        envs.retain(|(_, group)| lead.leads_group(*group));
        let reports = self.blobs.reports(&self.map, false).await.into_iter();
        let incidents = reports.map(|(node, report)| (node, report.map(|one| one.incidents)));
        (envs.into_iter().map(|(env, _)| env).collect(), incidents.collect())
    }

    /// Waits for the next periodic audit. `clean` is what held before the last one, if that found no problem.
    async fn next_due(&self, lead: &dyn Lead, clean: Option<Circumstances>) {
        let clean = clean.filter(|(_, nodes)| nodes.iter().all(|(_, count)| count.is_some()));
        for _ in 0..QUIET_INTERVALS {
            tokio::time::sleep(self.blobs.inner.limits.audit_interval).await;
            if clean != Some(self.circumstances(lead).await) {
                return;
            }
        }
    }

    fn view(&self, lead: &dyn Lead) -> View {
        let (map, fitness) = (self.map.get(), self.map.fitness());
        let is_unfit = |node: &u64| *node != self.blobs.inner.node && !fitness.is_fit(*node);
        View {
            members: map.nodes.iter().map(|(id, node)| (*id, node.chunk_disks.clone())).collect(),
            leaving: self.blobs.leaving(),
            unfit: map.nodes.keys().copied().filter(is_unfit).collect(),
            led: self.led(lead),
        }
    }

    /// Follows the members, also during an audit. It never returns.
    async fn observe(&self, lead: &dyn Lead) {
        let mut maps = self.map.watch();
        loop {
            let view = self.view(lead);
            if self.rechecks.lock().observe(view, Instant::now()) {
                self.joined.notify_one();
            }
            let _ = tokio::time::timeout_at(yunbase_jobs::pause_end(POLL_INTERVAL), maps.changed()).await;
        }
    }

    async fn recheck_due(&self) {
        while !self.rechecks.lock().is_due(Instant::now()) {
            yunbase_jobs::pause(POLL_INTERVAL).await;
        }
    }

    /// Whether an upload from before the last join is in progress. It may commit behind an audit, with too few copies.
    async fn has_upload_before_join(&self) -> bool {
        let Some(joined_at) = self.rechecks.lock().joined_at else {
            return false;
        };
        let age_ms = joined_at.elapsed().as_millis() as u64;
        let reports = self.blobs.reports(&self.map, false).await;
        reports.values().flatten().any(|report| report.upload_age_ms > age_ms)
    }

    /// Waits until an audit could show that files no longer need a leaving node.
    async fn departures_due(&self, lead: &dyn Lead) {
        loop {
            yunbase_jobs::pause(POLL_INTERVAL).await;
            let leaving = self.blobs.leaving();
            if leaving.is_empty() {
                continue;
            }
            let led = self.led(lead);
            let due = self.departures.lock().due(&led, &leaving, Instant::now());
            match due {
                Due::No => {}
                Due::AfterUploads if self.older_uploads(&leaving).await > 0 => {}
                Due::AfterUploads | Due::Now => return,
            }
        }
    }

    /// Asks all nodes for uploads that may still reference chunks on `leaving` nodes.
    async fn older_uploads(&self, leaving: &[u64]) -> u64 {
        if leaving.is_empty() {
            return 0;
        }
        let inner = &self.blobs.inner;
        let layout = inner.layout.get();
        let requests = layout.hosts().iter().map(|host| async move {
            if host.id == inner.node {
                return (host.id, Some(self.blobs.older_uploads_here(leaving)));
            }
            (host.id, inner.peers.older_uploads(host.id, leaving).await.ok())
        });
        let answers: Answers = futures::future::join_all(requests).await.into_iter().collect();
        let mut departures = self.departures.lock();
        departures.record_responses(leaving, &answers, Instant::now());
        older_uploads(leaving, &answers)
    }

    /// The groups that this node leads and that have environments.
    fn led(&self, lead: &dyn Lead) -> BTreeSet<GroupId> {
        let groups = self.map.with_chunks().into_iter().map(|(_, group)| group);
        groups.filter(|id| lead.leads_group(*id)).collect()
    }

    /// One audit of the environments whose groups this node leads or must recheck. Returns whether it was complete and clean.
    async fn audit_led(&self, lead: &dyn Lead) -> bool {
        self.files.store(0, Ordering::Relaxed);
        let began = Instant::now();
        let leaving = self.blobs.leaving();
        let older_uploads = self.older_uploads(&leaving).await;
        let is_early = self.has_upload_before_join().await;
        let mut groups = self.led(lead);
        groups.extend(&self.rechecks.lock().groups);
        let mut total = VerifyReport::default();
        // Copies that could not be made, per group; `None` if its check was incomplete.
        let mut unmade: BTreeMap<GroupId, Option<u64>> = groups.into_iter().map(|group| (group, Some(0))).collect();
        // An environment that is about to arrive is not checked here. No move begins while a node is leaving.
        for open in self.map.lifecycle().layout.open_moves() {
            unmade.entry(GroupId(open.to)).and_modify(|unmade| *unmade = None);
        }
        for (env, group) in self.audited() {
            let Some(unmade) = unmade.get_mut(&group) else {
                continue;
            };
            let progress = |report: &VerifyReport| {
                self.files.store(total.files + report.files, Ordering::Relaxed);
                let mut rechecks = self.rechecks.lock();
                rechecks.checked_chunks = total.chunks + report.chunks;
                rechecks.found_missing = total.missing_copies + report.missing_copies;
            };
            match self.verify(&env, false, progress).await {
                Ok(report) => {
                    *unmade = unmade.map(|copies| copies + report.unmade_copies);
                    add(&mut total, report);
                }
                Err(error) => {
                    *unmade = None;
                    tracing::debug!(env, %error, "file replica check did not complete");
                }
            }
        }
        if total.missing_copies + total.damaged_copies > 0 {
            tracing::info!(
                missing = total.missing_copies,
                damaged = total.damaged_copies,
                repaired = total.repaired_copies,
                "found missing chunk replicas"
            );
        }
        if total.lost_chunks > 0 {
            tracing::error!(
                chunks = total.lost_chunks,
                files = ?total.lost_files,
                "found chunks with no intact replica"
            );
        }
        let is_complete = unmade.values().all(|copies| *copies == Some(0));
        let is_clean = is_complete && total.is_clean();
        *self.last.lock() = total;
        let now = Instant::now();
        let mut departures = self.departures.lock();
        departures.note(&leaving, older_uploads, &unmade, began, now);
        drop(departures);
        unmade.retain(|_, copies| *copies == Some(0) && !is_early);
        let complete = unmade.into_keys().collect();
        self.rechecks.lock().finish(&complete, began, now);
        self.finished.send_modify(|finished| *finished += 1);
        is_clean
    }

    /// Checks all content of an environment and repairs missing copies. With `deep`, reads every copy.
    pub async fn verify(
        &self,
        env: &str,
        deep: bool,
        mut progress: impl FnMut(&VerifyReport) + Send,
    ) -> StorageResult<VerifyReport> {
        let mut report = VerifyReport::default();
        let mut contents = self.manifests.contents(env);
        let mut waiting: Waiting = HashMap::new();
        while let Some(page) = contents.next().await? {
            for (name, content) in page {
                report.files += 1;
                report.bytes += bytes_of(&content)?;
                let name: Arc<str> = name.into();
                let mut parts = self.blobs.parts(&content)?;
                loop {
                    let list = parts.next_list();
                    match parts.next().await {
                        Ok(None) => break,
                        Ok(Some((list, pieces))) => {
                            let named = pieces.iter().map(|piece| piece.hash);
                            for hash in named.chain(list) {
                                let names = waiting.entry(hash).or_default();
                                // Any number of files may share a chunk, but a report names at most this many.
                                if names.len() < NAMES_MAX && names.last() != Some(&name) {
                                    names.push(name.clone());
                                }
                            }
                        }
                        // An unreadable chunk list counts as a loss. The next list may still be readable.
                        Err(error) => {
                            tracing::warn!(env, file = &*name, %error, "failed to list the chunks of a file");
                            report.lost_chunks += 1;
                            add_name(&mut report.lost_files, &name);
                            let list: Vec<ChunkHash> = list.into_iter().collect();
                            report.unmade_copies += (list.len() - self.gone(&list).await.len()) as u64;
                        }
                    }
                    if waiting.len() >= STEP {
                        let step = std::mem::take(&mut waiting);
                        self.step(step, deep, &mut report).await;
                        progress(&report);
                    }
                }
            }
        }
        self.step(waiting, deep, &mut report).await;
        progress(&report);
        Ok(report)
    }

    /// Looks for chunks at all their holders.
    async fn step(&self, named: Waiting, deep: bool, report: &mut VerifyReport) {
        let hashes: Vec<ChunkHash> = named.keys().copied().collect();
        report.chunks += hashes.len() as u64;
        let (states, unreachable) = self.blobs.states(&hashes, deep).await;
        report.unreachable.extend(unreachable.iter().copied());
        let mut missing: Vec<(usize, ChunkHash, u64)> = Vec::new();
        let mut unmade: HashMap<ChunkHash, u64> = HashMap::new();
        let mut without_copy: Vec<ChunkHash> = Vec::new();
        for hash in &hashes {
            let of_chunk = states.get(hash);
            let copies = of_chunk.map_or(0, |states| {
                let intact = states.values().filter(|state| **state == ChunkState::Intact);
                intact.count()
            });
            let layout = self.blobs.inner.layout.get();
            for holder in layout.holders(hash) {
                match of_chunk.and_then(|states| states.get(&holder)) {
                    Some(ChunkState::Absent) => report.missing_copies += 1,
                    Some(ChunkState::Damaged) => report.damaged_copies += 1,
                    Some(ChunkState::Intact) => continue,
                    Some(ChunkState::Unknown) | None => {
                        *unmade.entry(*hash).or_default() += 1;
                        continue;
                    }
                }
                missing.push((copies, *hash, holder));
            }
            if copies == 0 {
                without_copy.push(*hash);
            }
            if copies == 0 && unreachable.is_empty() && !self.is_elsewhere(hash).await {
                report.lost_chunks += 1;
                for name in named.get(hash).into_iter().flatten() {
                    add_name(&mut report.lost_files, name);
                }
            }
        }
        missing.sort_by_key(|(copies, hash, _)| (*copies, *hash));
        let mut by_holder: HashMap<u64, Vec<ChunkHash>> = HashMap::new();
        for (_, hash, holder) in missing {
            by_holder.entry(holder).or_default().push(hash);
        }
        for (holder, hashes) in by_holder {
            // Each further call to a node with a hung disk would take its whole timeout.
            let mut has_failed = false;
            for part in hashes.chunks(FETCH_STEP) {
                let states = match has_failed {
                    true => Vec::new(),
                    false => self.blobs.fetch_at(holder, part).await.unwrap_or_default(),
                };
                has_failed = states.is_empty();
                let mut made = 0;
                for (place, hash) in part.iter().enumerate() {
                    match states.get(place) {
                        Some(ChunkState::Intact) => made += 1,
                        _ => *unmade.entry(*hash).or_default() += 1,
                    }
                }
                report.repaired_copies += made;
                self.blobs.inner.repairs.count_repaired(made);
            }
        }
        without_copy.retain(|hash| unmade.contains_key(hash));
        for hash in self.gone(&without_copy).await {
            unmade.remove(&hash);
        }
        report.unmade_copies += unmade.values().sum::<u64>();
    }

    /// The `hashes` that are permanently lost: no node has an intact copy. Empty while any node is unreachable, unless that node
    /// is leaving and considered dead.
    async fn gone(&self, hashes: &[ChunkHash]) -> Vec<ChunkHash> {
        if hashes.is_empty() {
            return Vec::new();
        }
        let layout = self.blobs.inner.layout.get();
        let everywhere = layout.hosts().iter().map(|host| (host.id, hashes.to_vec()));
        let (states, unreachable) = self.blobs.ask(everywhere.collect(), false).await;
        let departures = self.departures.lock();
        if !departures.are_presumed_dead(unreachable.iter(), Instant::now()) {
            return Vec::new();
        }
        let is_gone = |hash: &&ChunkHash| {
            let states = states.get(*hash).into_iter().flat_map(HashMap::values);
            states.copied().all(|state| matches!(state, ChunkState::Absent | ChunkState::Damaged))
        };
        hashes.iter().filter(is_gone).copied().collect()
    }

    /// Whether any node at all has a chunk.
    async fn is_elsewhere(&self, hash: &ChunkHash) -> bool {
        self.blobs.fetch(&[*hash]).await.is_ok()
    }

    /// Adds all nodes' unreferenced chunks.
    pub async fn count_unnamed(&self, collector: &Collector, report: &mut VerifyReport) {
        let layout = self.blobs.inner.layout.get();
        for host in layout.hosts() {
            let found = if host.id == self.blobs.inner.node {
                collector.count().await.map(|found| found.past_grace).ok()
            } else {
                let found = self.blobs.inner.peers.unnamed(host.id).await;
                found.map(|found| found.past_grace).ok()
            };
            match found {
                Some(count) => report.unnamed_chunks += count,
                None => {
                    report.unreachable.insert(host.id);
                }
            }
        }
    }
}

impl Blobs {
    /// The state of each chunk on its replicas, and the unreachable nodes.
    pub(super) async fn states(
        &self,
        hashes: &[ChunkHash],
        deep: bool,
    ) -> (HashMap<ChunkHash, HashMap<u64, ChunkState>>, HashSet<u64>) {
        let layout = self.inner.layout.get();
        let mut by_holder: HashMap<u64, Vec<ChunkHash>> = HashMap::new();
        for hash in hashes {
            for holder in layout.holders(hash) {
                by_holder.entry(holder).or_default().push(*hash);
            }
        }
        self.ask(by_holder, deep).await
    }

    /// Queries each node for the state of its chunks; also returns the unreachable nodes.
    async fn ask(
        &self,
        by_holder: HashMap<u64, Vec<ChunkHash>>,
        deep: bool,
    ) -> (HashMap<ChunkHash, HashMap<u64, ChunkState>>, HashSet<u64>) {
        let requests = by_holder.into_iter().map(|(holder, hashes)| async move {
            let mut found = Vec::new();
            for part in hashes.chunks(self.inner.limits.hashes_per_call_max) {
                let states = if holder == self.inner.node {
                    Ok(self.states_here(part.to_vec(), deep).await)
                } else {
                    self.inner.peers.have(holder, part, deep).await
                };
                match states {
                    Ok(states) => found.extend(part.iter().copied().zip(states)),
                    Err(_) => return (holder, found, true),
                }
            }
            (holder, found, false)
        });
        let mut states: HashMap<ChunkHash, HashMap<u64, ChunkState>> = HashMap::new();
        let mut unreachable = HashSet::new();
        for (holder, found, failed) in futures::future::join_all(requests).await {
            for (hash, state) in found {
                states.entry(hash).or_default().insert(holder, state);
            }
            if failed {
                unreachable.insert(holder);
            }
        }
        (states, unreachable)
    }

    /// The replicas that have an intact copy of each chunk.
    pub async fn copies(&self, hashes: &[ChunkHash]) -> HashMap<ChunkHash, Vec<u64>> {
        let (states, _) = self.states(hashes, false).await;
        states
            .into_iter()
            .map(|(hash, states)| {
                let intact =
                    states.into_iter().filter_map(|(holder, state)| (state == ChunkState::Intact).then_some(holder));
                (hash, intact.collect())
            })
            .collect()
    }
}

fn bytes_of(content: &Content) -> StorageResult<u64> {
    let pieces = content.pieces()?;
    Ok(pieces.iter().map(|piece| u64::from(piece.bytes)).sum())
}

fn add_name(names: &mut Vec<String>, name: &str) {
    if names.len() < NAMES_MAX && !names.iter().any(|known| known == name) {
        names.push(name.to_owned());
    }
}

fn add(total: &mut VerifyReport, report: VerifyReport) {
    total.files += report.files;
    total.bytes += report.bytes;
    total.chunks += report.chunks;
    total.missing_copies += report.missing_copies;
    total.damaged_copies += report.damaged_copies;
    total.repaired_copies += report.repaired_copies;
    total.unmade_copies += report.unmade_copies;
    total.lost_chunks += report.lost_chunks;
    total.unnamed_chunks += report.unnamed_chunks;
    total.unreachable.extend(report.unreachable);
    for name in &report.lost_files {
        add_name(&mut total.lost_files, name);
    }
}
