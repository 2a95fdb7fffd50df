//! The pause of a loop that polls. Waking a thread costs an idle node more than the polls do, so all pauses end together.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

/// A pause ends on a multiple of the longest of these that fits into it, or else of a fraction of the shortest.
const GRIDS: [Duration; 3] = [Duration::from_millis(250), Duration::from_millis(500), Duration::from_secs(1)];
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Sleeps for at most `longest`. A single pause can be much shorter, so it is no backoff.
pub fn pause(longest: Duration) -> Sleep {
    sleep_until(pause_end(longest))
}

/// When a [`pause`] that begins now ends.
pub fn pause_end(longest: Duration) -> Instant {
    let origin = *ORIGIN;
    let end = Instant::now() + longest;
    if longest.is_zero() {
        return end;
    }
    let grid = GRIDS.into_iter().rfind(|grid| *grid <= longest).unwrap_or(GRIDS[0]).as_nanos();
    let step = grid.div_ceil(grid.div_ceil(longest.as_nanos()));
    end - Duration::from_nanos_u128((end - origin).as_nanos() % grid % step)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn loops_that_begin_apart_wake_together() {
        let start = Instant::now();
        let loops = [90, 100, 250, 300, 500, 1000].into_iter().zip(0..).map(|(interval_ms, place)| {
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(7 * place)).await;
                let mut wakes = Vec::new();
                while start.elapsed() < Duration::from_secs(3) {
                    let began = Instant::now();
                    pause(Duration::from_millis(interval_ms)).await;
                    assert!(began.elapsed() <= Duration::from_millis(interval_ms + 1));
                    wakes.push(Instant::now());
                }
                wakes
            })
        });
        let mut wakes = BTreeSet::new();
        for task in Vec::from_iter(loops) {
            wakes.extend(task.await.unwrap());
        }
        assert_eq!(wakes.len(), 36);
    }
}
