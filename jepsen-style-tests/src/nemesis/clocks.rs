//! Wrong wall clocks, by the shim: monotonic clocks go on as they do, as on any machine whose time is set.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rand::RngExt as _;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::task::JoinHandle;

use super::targets::{self, named};
use super::{Fault, Needs, Nemesis, NemesisError, Proof, leadership, not_started, prove};
use crate::cluster::Cluster;

/// Farthest a clock is wrong, either way: an hour is what a wrong time zone makes of it.
const OFFSET_MAX_MS: i64 = 3_600_000;
/// Time between two jumps of `clock-jump`.
const JUMP_MS: std::ops::Range<u64> = 100..1000;
/// What the clock of `clock-at-boot` is ahead: too little to take the node out of service, so that it can lead.
const AT_BOOT_MS: std::ops::Range<i64> = 15_000..28_000;
/// How long that node may take to be ready.
const BOOT_MAX: Duration = Duration::from_secs(30);

fn needs() -> Needs {
    Needs { shim: true, ..Needs::nodes(1) }
}

/// Every node has a wrong clock of its own.
#[derive(Default)]
struct Skew {
    /// Node, and how often it had been told a shifted time before.
    skewed: Vec<(usize, u64)>,
}

/// The clock of one node jumps back and forth.
#[derive(Default)]
struct Jump {
    jumping: Option<(usize, u64, JoinHandle<()>)>,
}

/// A node comes up with a clock that is ahead, so that it sees no step, and then leads.
#[derive(Default)]
struct AtBoot {
    booted: Option<(usize, u64)>,
    /// What shows that it has led.
    led: Option<String>,
}

pub(super) fn all() -> Vec<Box<dyn Nemesis>> {
    vec![Box::new(Skew::default()), Box::new(Jump::default()), Box::new(AtBoot::default())]
}

/// As often a little as a lot: both kinds find bugs.
fn offset_ms(rng: &mut StdRng) -> i64 {
    let magnitude = 10_i64.pow(rng.random_range(2..7)).min(OFFSET_MAX_MS);
    rng.random_range(-magnitude..=magnitude)
}

/// An offset that lasts for a whole fault. Never 0: a clock that is right cannot show that it was wrong.
fn skew_ms(rng: &mut StdRng) -> i64 {
    match offset_ms(rng) {
        0 => 1,
        offset_ms => offset_ms,
    }
}

/// What shows that the node was told shifted times; resets its clock.
fn end(cluster: &Cluster, k: usize, before: u64) -> Result<u64, NemesisError> {
    let shim = cluster.shim(k)?;
    shim.set_clock_offset_ns(0)?;
    Ok(shim.clock_shifted()? - before)
}

impl Nemesis for Skew {
    fn name(&self) -> &'static str {
        "clock-skew"
    }

    fn about(&self) -> &'static str {
        "the wall clock of each node is wrong by milliseconds to an hour"
    }

    fn needs(&self) -> Needs {
        needs()
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            let targets = targets::running(cluster, rng);
            let mut words = Vec::new();
            for k in &targets {
                let shim = cluster.shim(*k)?;
                let offset_ms = skew_ms(rng);
                self.skewed.push((*k, shim.clock_shifted()?));
                shim.set_clock_offset_ns(offset_ms * 1_000_000)?;
                words.push(format!("node {k} {offset_ms:+} ms"));
            }
            Ok(Fault::new(targets, format!("clocks: {}", words.join(", "))))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let mut facts = Vec::new();
            let mut unaware = Vec::new();
            for (k, before) in std::mem::take(&mut self.skewed) {
                let shifted = end(cluster, k, before)?;
                facts.push(format!("node {k} was told {shifted} shifted times"));
                if shifted == 0 {
                    unaware.push(k);
                }
            }
            prove(!facts.is_empty() && unaware.is_empty(), || format!("{} never asked for the time", named(&unaware)))?;
            Ok(Proof { facts })
        })
    }
}

impl Nemesis for Jump {
    fn name(&self) -> &'static str {
        "clock-jump"
    }

    fn about(&self) -> &'static str {
        "the wall clock of one node jumps back and forth, up to an hour"
    }

    fn needs(&self) -> Needs {
        needs()
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            let target = targets::leader_or_any(cluster, rng).await?;
            let before = cluster.shim(target)?.clock_shifted()?;
            let chance = StdRng::seed_from_u64(rng.random());
            let task = tokio::spawn(jump(cluster.clone(), target, chance));
            self.jumping = Some((target, before, task));
            Ok(Fault::new([target], format!("the clock of node {target} jumps back and forth")))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let (target, before, task) = self.jumping.take().ok_or_else(not_started)?;
            task.abort();
            // Only once the task is gone can it not set the clock once more.
            let _ = task.await;
            let shifted = end(cluster, target, before)?;
            prove(shifted > 0, || format!("node {target} never asked for the time"))?;
            Ok(Proof::of([format!("node {target} was told {shifted} shifted times")]))
        })
    }
}

impl Nemesis for AtBoot {
    fn name(&self) -> &'static str {
        "clock-at-boot"
    }

    fn about(&self) -> &'static str {
        "a follower starts again with a wall clock that is 15 to 28 s ahead, and is made the leader"
    }

    fn needs(&self) -> Needs {
        Needs { shim: true, ..Needs::nodes(3) }
    }

    fn comes_alone(&self) -> bool {
        true
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            let target = targets::follower(cluster, rng).await?;
            let offset_ms = rng.random_range(AT_BOOT_MS);
            let shim = cluster.shim(target)?;
            self.booted = Some((target, shim.clock_shifted()?));
            cluster.kill(target)?;
            shim.set_clock_offset_ns(offset_ms * 1_000_000)?;
            cluster.start_node(target)?;
            cluster.wait_ready(target, BOOT_MAX).await?;
            self.led = match targets::leader(cluster).await? {
                leader if leader == target => Some(format!("node {target} leads by itself")),
                leader => leadership::transfer(cluster, leader, target).await?,
            };
            let what = format!("node {target} started with its clock {offset_ms:+} ms, and leads");
            Ok(Fault::new([target], what))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let (target, before) = self.booted.take().ok_or_else(not_started)?;
            let shifted = end(cluster, target, before)?;
            // Its start may have broken off in the middle.
            cluster.start_node(target)?;
            let told = format!("node {target} was told {shifted} shifted times");
            prove(shifted > 0, || told.clone())?;
            prove(self.led.is_some(), || format!("node {target} never led"))?;
            Ok(Proof::of(self.led.take().into_iter().chain([told])))
        })
    }
}

async fn jump(cluster: Arc<Cluster>, target: usize, mut rng: StdRng) {
    loop {
        let offset_ns = offset_ms(&mut rng) * 1_000_000;
        let is_set = cluster.shim(target).is_ok_and(|shim| shim.set_clock_offset_ns(offset_ns).is_ok());
        if !is_set {
            return;
        }
        tokio::time::sleep(Duration::from_millis(rng.random_range(JUMP_MS))).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skewed_clock_is_never_right() {
        let drawn = |draw: fn(&mut StdRng) -> i64| {
            let mut rng = StdRng::seed_from_u64(1);
            (0..20_000).map(move |_| draw(&mut rng))
        };
        assert!(drawn(offset_ms).any(|ms| ms == 0), "the case was not met");
        assert!(drawn(skew_ms).all(|ms| ms != 0));
    }
}
