//! Latency histograms with logarithmic buckets. Histograms of many steps and nodes are added, and percentiles are
//! computed from the sum. A bucket spans a quarter of an octave, so results are accurate to an eighth.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Whatever is quicker than 2^7 µs is in the first bucket.
const FIRST_OCTAVE: u32 = 7;
/// Whatever takes 2^30 µs or longer, which is 18 minutes, is in the last.
const LAST_OCTAVE: u32 = 29;
const PER_OCTAVE: usize = 4;
const BUCKETS: usize = (LAST_OCTAVE - FIRST_OCTAVE + 1) as usize * PER_OCTAVE;

fn bucket_of(took: Duration) -> usize {
    let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
    let us = us.clamp(1 << FIRST_OCTAVE, (2 << LAST_OCTAVE) - 1);
    let octave = us.ilog2();
    let quarter = (us >> (octave - 2)) as usize % PER_OCTAVE;
    (octave - FIRST_OCTAVE) as usize * PER_OCTAVE + quarter
}

/// The middle of a bucket in milliseconds.
fn middle_ms(bucket: usize) -> f64 {
    let octave = FIRST_OCTAVE + (bucket / PER_OCTAVE) as u32;
    let within = ((bucket % PER_OCTAVE) as f64 + 0.5) / PER_OCTAVE as f64;
    f64::from(1_u32 << octave) * (1.0 + within) / 1_000.0
}

/// A thread-safe histogram.
pub(crate) struct Times([AtomicU64; BUCKETS]);

impl Default for Times {
    fn default() -> Self {
        Self(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl Times {
    /// Counts a time.
    pub(crate) fn count(&self, took: Duration) {
        self.0[bucket_of(took)].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns and resets the counts.
    pub(crate) fn take(&self) -> Vec<u64> {
        let taken = self.0.iter();
        let mut counts: Vec<u64> = taken.map(|bucket| bucket.swap(0, Ordering::Relaxed)).collect();
        let used = counts.iter().rposition(|count| *count > 0);
        counts.truncate(used.map_or(0, |last| last + 1));
        counts
    }
}

/// Records a duration in non-atomic buckets.
pub(crate) fn count(counts: &mut Vec<u64>, took: Duration) {
    let bucket = bucket_of(took);
    if counts.len() <= bucket {
        counts.resize(bucket + 1, 0);
    }
    counts[bucket] += 1;
}

/// Adds the counts of another step or node.
pub(crate) fn add(counts: &mut Vec<u64>, others: &[u64]) {
    if counts.len() < others.len() {
        counts.resize(others.len(), 0);
    }
    for (count, other) in counts.iter_mut().zip(others) {
        *count += other;
    }
}

/// The quantile `share` in milliseconds; NaN if the histogram is empty.
pub(crate) fn quantile_ms(counts: &[u64], share: f64) -> f64 {
    let total: u64 = counts.iter().sum();
    let rank = ((total as f64 * share).ceil() as u64).max(1);
    let mut seen = 0;
    let reached = counts.iter().position(|count| {
        seen += count;
        seen >= rank
    });
    reached.map_or(f64::NAN, middle_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_told_to_an_eighth() {
        for us in (0..30).map(|octave| (1_u64 << octave) + (1 << octave) / 3) {
            let mut counts = Vec::new();
            count(&mut counts, Duration::from_micros(us));
            let reported_us = quantile_ms(&counts, 0.5) * 1_000.0;
            let known_us = us.max(1 << FIRST_OCTAVE) as f64;
            let off = (reported_us / known_us - 1.0).abs();
            assert!(off < 0.126, "{us} is told as {reported_us}");
        }
        let mut counts = Vec::new();
        count(&mut counts, Duration::MAX);
        count(&mut counts, Duration::ZERO);
        assert_eq!((counts.len(), counts[0]), (BUCKETS, 1));
    }

    #[test]
    fn percentiles_are_those_of_all_together() {
        let quick = Times::default();
        let slow = Times::default();
        for _ in 0..98 {
            quick.count(Duration::from_millis(1));
        }
        slow.count(Duration::from_millis(500));
        slow.count(Duration::from_millis(600));
        let mut all = quick.take();
        add(&mut all, &slow.take());
        assert_eq!(all.iter().sum::<u64>(), 100);
        assert!(quantile_ms(&all, 0.5) < 1.2);
        assert!(quantile_ms(&all, 0.98) < 1.2);
        assert!(quantile_ms(&all, 0.99) > 400.0);
        assert!(quick.take().is_empty(), "each is taken once");
        assert!(quantile_ms(&[], 0.5).is_nan());
    }
}
