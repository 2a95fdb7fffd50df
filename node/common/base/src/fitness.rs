//! Which nodes are fit to serve, as this node sees it. `yunbase-cluster` computes the verdict, and everything else reads it here.
//!
//! Safety never depends on it: a wrong verdict only moves requests and leadership. A node about which nothing is known is fit.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

/// What can be wrong with a node, the most serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Its syncs do not finish.
    Disk,
    /// It does not reach the majority or the leader of a group, or they do not reach it.
    Peers,
    /// Its clock differs from the others.
    Clock,
    /// It cannot run functions, and forwards their calls.
    Runtime,
    /// It loses packets, or has no connection to a running node that it does not need at the moment.
    Network,
}

impl Fault {
    /// Every fault.
    pub const ALL: [Self; 5] = [Self::Disk, Self::Peers, Self::Clock, Self::Runtime, Self::Network];

    /// Its name between nodes, in `status` and in alerts.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Disk => "disk",
            Self::Peers => "peers",
            Self::Clock => "clock",
            Self::Runtime => "runtime",
            Self::Network => "network",
        }
    }

    /// The fault of that name. A later release may have others.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|fault| fault.as_str() == name)
    }

    /// Whether it can take a node out of service.
    pub fn is_disabling(self) -> bool {
        self <= Self::Clock
    }
}

/// The verdict on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Verdict {
    /// Each with what was observed, and the remedy.
    pub faults: BTreeMap<Fault, String>,
    /// It has a fault that another node has not, or cannot serve at all.
    pub is_withdrawn: bool,
    /// It is finishing its calls before a planned stop.
    pub is_stopping: bool,
    /// It has no Node.js, runtime or sandbox.
    pub lacks_runtime: bool,
    /// It does not respond to this node.
    pub is_silent: bool,
    /// It has no connection to this node, but one to a peer of it.
    pub is_heard_by_others: bool,
    /// This node can relay requests to it.
    pub takes_relays: bool,
    /// The nodes to which its connection is broken or loses packets.
    pub bad_links: usize,
}

impl Verdict {
    /// Whether it should be given work.
    pub fn is_fit(&self) -> bool {
        !(self.is_silent || self.is_withdrawn || self.is_stopping)
    }
}

/// The verdicts on all members.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdicts {
    /// This node.
    pub own: u64,
    /// By node.
    pub nodes: BTreeMap<u64, Verdict>,
}

/// What other parts of this node have reported.
#[derive(Debug, Clone, Default)]
pub struct Reported {
    /// Its public ports are open.
    pub is_serving: bool,
    /// A planned stop has begun.
    pub is_stopping: bool,
    /// Why it cannot run functions.
    pub runtime_problem: Option<String>,
    /// It has received a call of a function.
    pub needs_runtime: bool,
}

/// A shared handle on the current verdicts.
#[derive(Debug, Clone, Default)]
pub struct Fitness(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    reported: Mutex<Reported>,
    verdicts: watch::Sender<Arc<Verdicts>>,
}

impl Fitness {
    /// Reports that the public ports are open.
    pub fn begin_serving(&self) {
        self.0.reported.lock().is_serving = true;
    }

    /// Reports that a planned stop has begun.
    pub fn begin_stop(&self) {
        self.0.reported.lock().is_stopping = true;
        self.0.verdicts.send_modify(|_| {});
    }

    /// Reports whether this node can run functions.
    pub fn set_runtime(&self, state: Result<(), String>) {
        self.0.reported.lock().runtime_problem = state.err();
    }

    /// Reports a call of a function. A cluster that gets none needs no runtime.
    pub fn need_runtime(&self) {
        self.0.reported.lock().needs_runtime = true;
    }

    /// What has been reported.
    pub fn reported(&self) -> Reported {
        self.0.reported.lock().clone()
    }

    /// Replaces the verdicts.
    pub fn publish(&self, verdicts: Verdicts) {
        if *self.verdicts() != verdicts {
            self.0.verdicts.send_replace(Arc::new(verdicts));
        }
    }

    /// The current verdicts.
    pub fn verdicts(&self) -> Arc<Verdicts> {
        self.0.verdicts.borrow().clone()
    }

    /// Returns when `test` holds. It is repeated after each change of the verdicts.
    pub async fn until(&self, test: impl Fn(&Self) -> bool) {
        let mut changes = self.0.verdicts.subscribe();
        while !test(self) && changes.changed().await.is_ok() {}
    }

    fn is(&self, node: Option<u64>, test: impl FnOnce(&Verdict) -> bool) -> bool {
        let verdicts = self.0.verdicts.borrow();
        verdicts.nodes.get(&node.unwrap_or(verdicts.own)).is_some_and(test)
    }

    /// Whether a planned stop has begun.
    pub fn is_stopping(&self) -> bool {
        self.0.reported.lock().is_stopping
    }

    /// Whether a fault has taken this node out of service.
    pub fn is_withdrawn(&self) -> bool {
        self.is(None, |own| own.is_withdrawn)
    }

    /// Whether this node has withdrawn because of its disk, so that its replicas make no progress.
    pub fn has_hung_disk(&self) -> bool {
        self.is(None, |own| own.is_withdrawn && own.faults.contains_key(&Fault::Disk))
    }

    /// Whether this node has withdrawn, and would serve outdated data or none. A wrong clock alone affects only its functions.
    pub fn is_detached(&self) -> bool {
        self.is(None, |own| own.is_withdrawn && own.faults.keys().any(|fault| *fault <= Fault::Peers))
    }

    /// Why this node has withdrawn, if it has.
    pub fn withdrawal(&self) -> Option<String> {
        let verdicts = self.0.verdicts.borrow();
        let own = verdicts.nodes.get(&verdicts.own).filter(|own| own.is_withdrawn)?;
        Some(match own.faults.iter().find(|(fault, _)| fault.is_disabling()) {
            Some((fault, detail)) => {
                format!("this node is unfit ({}): {detail}", fault.as_str())
            }
            None => "this node is recovering from a fault".to_owned(),
        })
    }

    /// Whether clients must use another node, because of a fault or a planned stop.
    pub fn is_out_of_service(&self) -> bool {
        let has_fit_peer = || {
            let verdicts = self.verdicts();
            verdicts.nodes.iter().any(|(node, one)| *node != verdicts.own && one.is_fit())
        };
        self.is_detached() || (self.is_stopping() && has_fit_peer())
    }

    /// Returns when this node is out of service.
    pub async fn out_of_service(&self) {
        self.until(Self::is_out_of_service).await;
    }

    /// Whether `node` should be given work.
    pub fn is_fit(&self, node: u64) -> bool {
        !self.is(Some(node), |one| !one.is_fit())
    }

    /// Whether `node` does not respond to this one.
    pub fn is_silent(&self, node: u64) -> bool {
        self.is(Some(node), |one| one.is_silent)
    }

    /// Whether `node` can run functions.
    pub fn runs_functions(&self, node: u64) -> bool {
        !self.is(Some(node), |one| one.lacks_runtime)
    }
}
