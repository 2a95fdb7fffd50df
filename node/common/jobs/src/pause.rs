//! The pause of a loop that polls. Waking a thread costs an idle node more than the polls do, so all pauses end together.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

const GRID: Duration = Duration::from_millis(100);
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Sleeps for `longest`, or for up to 100 ms less if that is at least 100 ms.
pub fn pause(longest: Duration) -> Sleep {
    let origin = *ORIGIN;
    let end = Instant::now() + longest;
    let excess = if longest < GRID { 0 } else { (end - origin).as_nanos() % GRID.as_nanos() };
    sleep_until(end - Duration::from_nanos_u128(excess))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn loops_that_begin_apart_wake_together() {
        let loops = [100, 100, 250, 300, 500, 1000].into_iter().zip(0..).map(|(interval_ms, place)| {
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(7 * place)).await;
                let mut wakes = Vec::new();
                for _ in 0..3000 / interval_ms {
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
        assert_eq!(wakes.len(), 30);
    }
}
