//! A leader that reaches only a minority lets it go (CheckQuorum: Ongaro's thesis, 6.2).
//!
//! A follower gives no vote while it hears its leader. Where every majority that is left needs that follower, heartbeats of a leader
//! that can commit nothing keep the group out of service for as long as the partition lasts. Openraft's leaders do not step down
//! for that, so such a leader is silent for the time of an election, and then tries again. Safety is not concerned: any message may be lost.
//!
//! Openraft's `quorum_loss_probe_interval` silences every leader whose lease has run out, also one that a busy machine has held up for
//! half a second, and so makes an election of each hiccup. Here a voter must answer all the while, which shows that the leader runs. Of
//! three voters that one makes a quorum, so such groups are never silent.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use openraft::{Instant as _, RaftMetrics, ServerState};
use tokio::time::{Instant, sleep};

use crate::host::HostInner;
use crate::options::RaftOptions;
use crate::types::TypeConfig;

/// Looks in a row, a heartbeat apart, that must find a minority: followers that go or come together do not do so at one instant.
const LOOKS: u32 = 3;

/// Which other voters have answered within a lease.
#[derive(Debug, Clone, Copy)]
enum Reach {
    Quorum,
    Minority,
    Nobody,
}

/// What a leader does in one term.
#[derive(Debug, Clone, Copy)]
enum Voice {
    Speaks { looks_in_minority: u32 },
    Silent { until: Instant },
}

impl Voice {
    const USUAL: Self = Self::Speaks { looks_in_minority: 0 };

    fn after(self, reach: Reach, now: Instant, options: &RaftOptions) -> Self {
        match (self, reach) {
            // Entries are still sent, and may be answered.
            (_, Reach::Quorum) => Self::USUAL,
            (Self::Silent { until }, _) if now < until => self,
            (Self::Speaks { looks_in_minority }, Reach::Minority) => match looks_in_minority + 1 {
                // A follower's lease, its longest wait, and one more for a split vote.
                LOOKS.. => Self::Silent { until: now + 3 * options.election_max },
                looks_in_minority => Self::Speaks { looks_in_minority },
            },
            _ => Self::USUAL,
        }
    }
}

fn reach(metrics: &RaftMetrics<TypeConfig>, lease: Duration) -> Reach {
    if metrics.last_quorum_acked.is_some_and(|at| at.elapsed() < lease) {
        return Reach::Quorum;
    }
    let voters = metrics.membership_config.membership().voter_ids();
    let mut answers =
        voters.filter(|voter| *voter != metrics.id).filter_map(|voter| *metrics.heartbeat.as_ref()?.get(&voter)?);
    match answers.any(|at| at.elapsed() < lease) {
        true => Reach::Minority,
        false => Reach::Nobody,
    }
}

/// Looks after the groups that a host leads, for as long as there is that host.
pub(crate) async fn run(host: Weak<HostInner>, options: RaftOptions) {
    let mut voices: BTreeMap<_, Voice> = BTreeMap::new();
    loop {
        sleep(options.heartbeat).await;
        let Some(host) = host.upgrade() else {
            return;
        };
        let before = std::mem::take(&mut voices);
        for group in host.groups() {
            let metrics = group.inner().raft.metrics();
            let metrics = metrics.borrow_watched();
            if metrics.state == ServerState::Leader {
                let key = (group.id(), metrics.vote.leader_id.term);
                let voice = before.get(&key).unwrap_or(&Voice::USUAL);
                let reach = reach(&metrics, options.election_max);
                voices.insert(key, voice.after(reach, Instant::now(), &options));
            }
        }
        let silent = voices.iter().filter(|(_, voice)| matches!(voice, Voice::Silent { .. }));
        *host.peers.silent.write() = silent.map(|(key, _)| *key).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For each look at a `q`uorum, a `m`inority or `n`obody, whether the leader is silent (`_`) after it.
    fn voices(looks: &str) -> String {
        let options = RaftOptions::default();
        let (mut voice, mut now) = (Voice::USUAL, Instant::now());
        let look = |letter| {
            let reach = match letter {
                'q' => Reach::Quorum,
                'm' => Reach::Minority,
                _ => Reach::Nobody,
            };
            now += options.heartbeat;
            voice = voice.after(reach, now, &options);
            match voice {
                Voice::Speaks { .. } => '!',
                Voice::Silent { .. } => '_',
            }
        };
        looks.chars().map(look).collect()
    }

    #[test]
    fn only_a_minority_that_lasts_silences_a_leader() {
        assert_eq!(voices("qnnnnmmqmmnm"), "!!!!!!!!!!!!");
    }

    #[test]
    fn silence_ends_with_its_time_or_with_a_quorum() {
        assert_eq!(voices("mmmmnnnnnnmmmq"), "!!_______!!!_!");
    }
}
