//! Monitors free space in the data folder to keep the disk from filling, because a log write that fails for lack of
//! space stops the node.
//!
//! Below the reserve (`disk_reserve_mib`), the node transfers its leaderships if a majority has more room, and writes
//! wait for that. Otherwise it rejects ordinary writes with `RESOURCE_INSUFFICIENT`. Down to half the reserve, end users
//! can still sign in. The second half serves only deletions and the owner's other urgent writes. Below the floor, a
//! sixteenth of the reserve, the node stores nothing, and a start waits. All states end when space is freed.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_consensus::{Admission, Group, GroupId, Host};
use yunbase_insight::Recorder;

/// Between two looks. A disk that takes 100 MB a second loses that much before it is noticed: the reserve must exceed it.
const PAUSE: Duration = Duration::from_secs(1);
/// Between the first two attempts to hand over one group: one may fail, or the group come back.
const HAND_OVER_PAUSE_MIN: Duration = Duration::from_secs(2);
/// The pause doubles up to this: when all nodes lack space, each attempt only holds reads up.
const HAND_OVER_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Between two lines that say that a start waits.
const REMINDER: Duration = Duration::from_secs(60);

/// The free space that is kept. 0 = the disk may fill up.
#[derive(Debug, Clone, Copy)]
pub struct Reserve(pub u64);

impl Reserve {
    /// What there is room for with `free` bytes, when there was room for `before`. It takes an eighth more to come out
    /// of a state than to get into it, so that it does not change with each file that comes and goes.
    pub fn judge(self, before: Admission, free: u64) -> Admission {
        let states =
            [(Admission::Nothing, self.floor_bytes()), (Admission::Owner, self.0 / 2), (Admission::Users, self.0)];
        let reached =
            states.into_iter().find(|&(state, limit)| free < if before >= state { to_leave(limit) } else { limit });
        reached.map_or(Admission::All, |(state, _)| state)
    }

    /// The free space below which nothing is stored.
    pub fn floor_bytes(self) -> u64 {
        self.0 / 16
    }

    /// The free space at which ordinary writes resume.
    pub fn resume_bytes(self) -> u64 {
        to_leave(self.0)
    }
}

fn to_leave(limit: u64) -> u64 {
    limit.saturating_add(limit / 8)
}

/// The last attempt to hand over each group, since space has been short.
#[derive(Debug, Default)]
struct HandOvers(HashMap<GroupId, Attempt>);

#[derive(Debug)]
struct Attempt {
    at: Instant,
    /// Until the next one.
    pause: Duration,
}

impl HandOvers {
    /// Which of the groups that are `led` here shall be handed over `now`.
    fn due(&mut self, room: Admission, led: impl Iterator<Item = GroupId>, now: Instant) -> Vec<GroupId> {
        if room == Admission::All {
            // Leaderships come back with the space, and a disk that has filled up once is apt to do so again soon.
            self.0.clear();
            return Vec::new();
        }
        let mut due = Vec::new();
        for id in led {
            let pause = match self.0.get(&id) {
                None => HAND_OVER_PAUSE_MIN,
                Some(last) if now < last.at + last.pause => continue,
                Some(last) => (last.pause * 2).min(HAND_OVER_PAUSE_MAX),
            };
            self.0.insert(id, Attempt { at: now, pause });
            due.push(id);
        }
        due
    }
}

/// Bytes of the file system of `folder` that an ordinary process may still take. A disk that does not answer is not
/// asked again before it does.
pub async fn free_bytes(folder: &Path) -> io::Result<u64> {
    let folder = folder.to_owned();
    let asked = tokio::task::spawn_blocking(move || yunbase_os::space(&folder));
    Ok(asked.await.map_err(io::Error::other)??.free_bytes)
}

/// Returns once there is room to recover what `folder` holds: the bytes that are free.
pub async fn wait_for_room(folder: &Path, reserve: Reserve) -> io::Result<u64> {
    let mut said: Option<Instant> = None;
    loop {
        let free = free_bytes(folder).await?;
        if free >= reserve.floor_bytes() {
            return Ok(free);
        }
        if said.is_none_or(|at| at.elapsed() >= REMINDER) {
            tracing::error!(
                folder = %folder.display(),
                free_mib = free >> 20,
                needed_mib = reserve.floor_bytes() >> 20,
                "the disk is full; startup is waiting for free space (or set a smaller disk_reserve_mib)"
            );
            said = Some(Instant::now());
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Watches until `stop` says so, and reports the free space to `recorder`.
pub fn run(
    folder: PathBuf,
    reserve: Reserve,
    host: Host,
    recorder: Arc<Recorder>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut hand_overs = HandOvers::default();
        loop {
            match free_bytes(&folder).await {
                Ok(free) => {
                    recorder.set_disk_free(free);
                    look(free, reserve, &host, &mut hand_overs).await;
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to check the free space of the data folder");
                }
            }
            tokio::select! {
                () = yunbase_jobs::pause(PAUSE) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

async fn look(free: u64, reserve: Reserve, host: &Host, hand_overs: &mut HandOvers) {
    let before = host.admission();
    let room = reserve.judge(before, free);
    if room != before {
        announce(room, free, reserve);
    }
    // At once when it is worse, so that nothing is stored meanwhile.
    if room >= Admission::Owner {
        host.set_admission(room);
    }
    let mut groups = host.groups();
    groups.retain(|group| group.status().leadership.here);
    // Another leader would refuse the same writes unless a majority has more room.
    let better_elsewhere = groups.iter().filter(|group| group.majority_admission() < room);
    let due = hand_overs.due(room, better_elsewhere.map(Group::id), Instant::now());
    if !due.is_empty() {
        // Before writes are refused: who writes then hardly notices the change of leader.
        host.hand_over(&due).await;
    }
    host.set_admission(room);
    for group in &groups {
        // Followers that are short must accept the first entry of a new leader, also while nobody writes.
        group.update_admission();
    }
}

/// Logs that the disk has entered the state `room`.
pub fn announce(room: Admission, free: u64, reserve: Reserve) {
    let (free_mib, reserve_mib) = (free >> 20, reserve.0 >> 20);
    match room {
        Admission::All => tracing::info!(free_mib, reserve_mib, "disk space is available again; writes resumed"),
        Admission::Users => tracing::warn!(
            free_mib,
            reserve_mib,
            "the disk is nearly full; this node refuses ordinary writes and transfers leadership where possible"
        ),
        Admission::Owner => tracing::error!(
            free_mib,
            reserve_mib,
            "the disk is full; this node accepts only deletions, operator sign-in and payment notices"
        ),
        _ => tracing::error!(
            free_mib,
            reserve_mib,
            "the disk is full; this node serves reads but stores nothing until space is freed"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_takes_more_to_come_out_than_to_get_in() {
        let reserve = Reserve(800);
        let mut room = Admission::All;
        for (free, expected) in [
            (800, Admission::All),
            (799, Admission::Users),
            (899, Admission::Users),
            (400, Admission::Users),
            (399, Admission::Owner),
            (449, Admission::Owner),
            (450, Admission::Users),
            (50, Admission::Owner),
            (49, Admission::Nothing),
            (55, Admission::Nothing),
            (56, Admission::Owner),
            (0, Admission::Nothing),
            (899, Admission::Users),
            (900, Admission::All),
        ] {
            room = reserve.judge(room, free);
            assert_eq!(room, expected, "{free}");
        }
        assert_eq!(Reserve(0).judge(Admission::Owner, 0), Admission::All);
    }

    /// The seconds of two minutes at which a group that stays here is handed over.
    fn attempts(room_at: impl Fn(u64) -> Admission) -> Vec<u64> {
        let began = Instant::now();
        let mut hand_overs = HandOvers::default();
        let is_due = |second: &u64| {
            let (led, now) = ([GroupId(1)], began + Duration::from_secs(*second));
            hand_overs.due(room_at(*second), led.into_iter(), now) == led
        };
        (0..120).filter(is_due).collect()
    }

    #[test]
    fn a_hand_over_that_did_not_help_is_tried_again_soon_and_then_seldom() {
        assert_eq!(attempts(|_| Admission::Users), [0, 2, 6, 14, 30, 60, 90]);
    }

    #[test]
    fn hand_overs_pause_only_while_space_stays_short() {
        let twice = attempts(|second| match second {
            1..=8 | 10..=12 => Admission::Owner,
            _ => Admission::All,
        });
        assert_eq!(twice, [1, 3, 7, 10, 12]);
    }

    #[tokio::test]
    async fn a_folder_has_free_space_and_a_start_with_enough_does_not_wait() {
        let folder = tempfile::tempdir().expect("folder");
        assert!(free_bytes(folder.path()).await.expect("asked") > 0);
        assert!(free_bytes(&folder.path().join("missing")).await.is_err());
        wait_for_room(folder.path(), Reserve(2)).await.expect("asked");
        let waiting = wait_for_room(folder.path(), Reserve(u64::MAX / 4));
        let late = tokio::time::timeout(Duration::from_millis(50), waiting).await;
        assert!(late.is_err());
    }
}
