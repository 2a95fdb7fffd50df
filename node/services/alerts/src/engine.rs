//! The rounds of one node: it collects the others' reports and, if it is the sender, decides and delivers.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::sync::watch;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::secret_box::SecretBox;
use yunbase_insight::Recorder;
use yunbase_jobs::Supervisor;
use yunbase_net::peers::EndpointFactory;

use crate::condition::Kind;
use crate::decide::{Decider, View, Voters};
use crate::election::Election;
use crate::ledger::Ledger;
use crate::message::Message;
use crate::peers::{Peers, Report};
use crate::probes::{self, Observations};
use crate::receivers::{Receiver, Receivers};
use crate::{functions, ledger_file};

pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(250);
const ROUND_PAUSE_MAX: Duration = Duration::from_secs(2);
/// A node without a completed round in this time stops reporting, so that another one becomes the sender.
const ROUND_AGE_MAX: Duration = Duration::from_secs(30);

type FunctionCheck = dyn Fn(String, String) -> BoxFuture<'static, bool> + Send + Sync;

/// What [`Alerts`] needs from its node.
pub struct Dependencies {
    /// This node.
    pub node: u64,
    /// The name of the cluster in messages.
    pub cluster: String,
    /// How long a condition must hold before its alert begins, and be gone before it ends.
    pub delay: Duration,
    /// Where this node keeps the state of alerts.
    pub file: PathBuf,
    /// The cluster map.
    pub map: SharedMap,
    /// Stores the receivers.
    pub store: ClusterStore,
    /// Reaches other nodes.
    pub endpoints: EndpointFactory,
    /// Counts the calls of functions.
    pub recorder: Arc<Recorder>,
    /// Whether a function of an environment is known to be deleted.
    pub is_deleted: Box<FunctionCheck>,
    /// Returns the current voters.
    pub voters: Box<dyn Fn() -> Voters + Send + Sync>,
    /// The jobs of this node.
    pub jobs: Supervisor,
    /// Set when the node stops.
    pub stopping: watch::Receiver<bool>,
}

/// The alerts of a cluster, on one of its nodes.
pub struct Alerts {
    pub(crate) own: Dependencies,
    pub(crate) peers: Peers,
    pub(crate) receivers: Receivers,
    pub(crate) ledger: watch::Sender<Ledger>,
    pub(crate) observations: Observations,
    /// When the last round was completed, and who was the sender in it.
    last_round: Mutex<Option<(Instant, Option<u64>)>>,
}

impl Alerts {
    /// Loads the saved state.
    pub fn new(own: Dependencies) -> Arc<Self> {
        Arc::new(Self {
            peers: Peers::new(own.node, own.map.clone(), own.endpoints.clone()),
            receivers: Receivers { store: own.store.clone(), secrets: SecretBox::of_cluster(own.map.clone()) },
            ledger: watch::Sender::new(ledger_file::load(&own.file)),
            observations: Observations::default(),
            last_round: Mutex::default(),
            own,
        })
    }

    /// Starts the alerts about nodes, quorums, jobs, policies and functions. [`Self::probe`] adds the other kinds.
    pub fn start(self: &Arc<Self>) {
        let changes = self.ledger.subscribe();
        self.spawn("alert-state", move |this| {
            ledger_file::save_changes(this.own.file.clone(), changes.clone()).boxed()
        });
        self.spawn("alerts", |this| this.run().boxed());
        probes::probe_jobs(self);
        probes::probe_outside_calls(self);
        functions::probe(self);
    }

    /// Supervises an endless loop until the node stops.
    pub(crate) fn spawn(
        self: &Arc<Self>,
        name: &'static str,
        start: impl Fn(Arc<Self>) -> BoxFuture<'static, ()> + Send + 'static,
    ) {
        let this = self.clone();
        self.own.jobs.spawn(name, move || {
            let (work, mut stopping) = (start(this.clone()), this.own.stopping.clone());
            Box::pin(async move {
                tokio::select! {
                    () = work => {}
                    _ = stopping.wait_for(|stopping| *stopping) => {}
                }
            })
        });
    }

    /// The node and the subject of each alert of this kind that is firing.
    pub fn firing(&self, kind: Kind) -> Vec<(u64, String)> {
        let ledger = self.ledger.borrow();
        let conditions = ledger.firing().map(|entry| &entry.condition).filter(|condition| condition.kind == kind);
        conditions.map(|condition| (condition.node, condition.subject.clone())).collect()
    }

    pub(crate) fn sender(&self) -> Option<u64> {
        self.last_round.lock().and_then(|(_, sender)| sender)
    }

    pub(crate) fn report(&self) -> Option<Report> {
        let (at, sender) = (*self.last_round.lock())?;
        (at.elapsed() < ROUND_AGE_MAX).then(|| {
            let mut observations = self.observations.recent();
            observations.retain(|(kind, _)| kind.is_local());
            Report { sender, observations, ledger: self.ledger.borrow().clone() }
        })
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut Ledger)) {
        self.ledger.send_if_modified(|ledger| {
            let before = ledger.clone();
            change(ledger);
            ledger.prune(now_ms());
            *ledger != before
        });
    }

    async fn run(self: Arc<Self>) {
        let (node, delay) = (self.own.node, self.own.delay);
        let (mut election, mut decider) = (Election::default(), Decider::new(delay));
        let mut receivers = Vec::new();
        loop {
            yunbase_jobs::pause((delay / 4).clamp(PAUSE_MIN, ROUND_PAUSE_MAX)).await;
            if !self.own.map.get().nodes.contains_key(&node) {
                continue;
            }
            // While the replica cannot be read, the last known receivers get the alerts.
            if let Ok(Ok(read)) = tokio::time::timeout(ROUND_PAUSE_MAX, self.receivers.local()).await {
                receivers = read;
            }
            let reports = self.peers.reports().await;
            self.update(|ledger| {
                reports.values().for_each(|report| ledger.merge(&report.ledger));
            });
            let claims = reports.iter().map(|(node, report)| (*node, report.sender)).collect();
            let sender = election.step(node, &claims);
            if sender == Some(node) {
                self.decide(&mut decider, &reports);
                join_all(receivers.iter().map(|receiver| self.deliver(receiver))).await;
            } else {
                decider = Decider::new(delay);
            }
            *self.last_round.lock() = Some((Instant::now(), sender));
        }
    }

    fn decide(&self, decider: &mut Decider, reports: &BTreeMap<u64, Report>) {
        let members = self.own.map.get().nodes.keys().copied().collect();
        let verdicts = self.own.map.fitness().verdicts();
        let silent = verdicts.nodes.iter().filter(|(_, one)| one.is_silent && !one.is_heard_by_others);
        let silent = silent.map(|(node, _)| *node).collect();
        let mut view = View::new(self.own.node, members, &silent, &(self.own.voters)());
        view.add(self.own.node, Kind::NodeUnfit, &probes::observe_faults(&verdicts));
        for (kind, found) in self.observations.recent() {
            view.add(self.own.node, kind, &found);
        }
        for (node, report) in reports {
            if report.sender == Some(*node) {
                view.add_rival();
            }
            for (kind, found) in &report.observations {
                view.add(*node, *kind, found);
            }
        }
        self.update(|ledger| {
            for (alert, fires) in decider.step(ledger, &view, Instant::now(), now_ms()) {
                tracing::info!(alert, "alert {}", if fires { "began" } else { "ended" });
            }
        });
    }

    async fn deliver(&self, receiver: &Receiver) {
        let pending = self.ledger.borrow().pending(receiver, now_ms());
        if pending.is_empty() || !self.ledger.borrow().may_send(receiver, now_ms()) {
            return;
        }
        let message = Message::of(&self.own.cluster, receiver.language, &pending);
        let error = self.receivers.send(receiver, &message).await.err();
        if let Some(error) = &error {
            tracing::warn!(receiver = receiver.name, error, "failed to deliver alerts");
        }
        let sent = &pending[..message.alerts.len()];
        self.update(|ledger| ledger.record(receiver, sent, error, now_ms()));
        // If this node failed before the others' next round, its successor would repeat the message.
        let ledger = self.ledger.borrow().clone();
        self.peers.publish(&ledger).await;
    }
}
