//! Pins: what uploads rely on, until their leases end. It is not collected.
//!
//! A pin names no chunks. It is the time at which its upload began: whatever an upload relies on was put then or later, since a
//! put, and each answer that a chunk is here, makes the chunk's put time durable. So whoever keeps everything that was put since
//! the oldest of the uploads that go on keeps what each of them needs, however large they are, for some bytes each. A table of
//! chunks would be full at some size, and whoever filled it would stop all others.
//!
//! What is kept besides is garbage that was put meanwhile, and no longer than the grace period keeps it as it is, unless an
//! upload takes longer than that. So nobody gains by going on for ever: an upload is looked after for `upload_time_max`.
//!
//! They are kept in memory. After a restart nothing is collected for the length of a lease, so that every pin
//! from before has expired by then, or been set again.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::time::Duration;

/// What names an upload: chosen by whoever runs it, at random.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct UploadId(pub u128);

/// An upload that goes on.
#[derive(Debug)]
struct Pin {
    /// All that it relies on was put then or later, as put times go.
    since_ms: u64,
    expires: Duration,
    /// It does not last longer, however often it is renewed.
    expires_max: Duration,
}

impl Pin {
    /// A renewal that was overtaken does not shorten the lease.
    fn renew(&mut self, expires: Duration) {
        self.expires = self.expires.max(expires).min(self.expires_max);
    }
}

/// How long pins last, and how many there are.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PinLimits {
    pub(crate) lease: Duration,
    pub(crate) upload_time_max: Duration,
    pub(crate) uploads_max: usize,
}

/// The pins. `now` is that of the monotonic clock, which does not jump; `now_ms` that of put times.
#[derive(Debug)]
pub(crate) struct Pins {
    uploads: HashMap<UploadId, Pin>,
    /// Uploads that found no room are not refused: they go on together, from when the first of them began, as put times go,
    /// until the last lease ends.
    crowd_since_ms: u64,
    crowd_until: Duration,
    limits: PinLimits,
}

impl Pins {
    pub(crate) fn new(limits: PinLimits) -> Self {
        Self { uploads: HashMap::new(), crowd_since_ms: 0, crowd_until: Duration::ZERO, limits }
    }

    /// Uploads are about to rely on chunks whose put time will be `now_ms` or later. Their pins last for another lease.
    pub(crate) fn pin(&mut self, uploads: impl IntoIterator<Item = UploadId>, now: Duration, now_ms: u64) {
        let PinLimits { lease, upload_time_max, uploads_max } = self.limits;
        if self.uploads.len() >= uploads_max {
            self.expire(now);
        }
        // One that has no pin yet is perhaps not new: it found no room before.
        let since_ms = self.crowd_ms(now, now_ms).unwrap_or(now_ms).min(now_ms);
        let begun = || {
            let expires_max = now + upload_time_max;
            Pin { since_ms, expires: (now + lease).min(expires_max), expires_max }
        };
        for upload in uploads {
            let is_full = self.uploads.len() >= uploads_max;
            match self.uploads.entry(upload) {
                Entry::Occupied(mut known) if known.get().expires > now => {
                    let pin = known.get_mut();
                    pin.renew(now + lease);
                    // The clock was put back.
                    pin.since_ms = pin.since_ms.min(now_ms);
                }
                // What it relied on may be gone: pins that have ended do not come back.
                Entry::Occupied(mut ended) => {
                    ended.insert(begun());
                }
                Entry::Vacant(_) if is_full => {
                    self.crowd_since_ms = since_ms;
                    self.crowd_until = self.crowd_until.max(now + lease);
                }
                Entry::Vacant(place) => {
                    place.insert(begun());
                }
            }
        }
    }

    /// Makes the pins of an upload last for another lease; `false` if it has none, so that it must ask for its
    /// chunks again.
    pub(crate) fn renew(&mut self, upload: UploadId, now: Duration) -> bool {
        match self.uploads.get_mut(&upload) {
            Some(pin) if pin.expires > now => {
                pin.renew(now + self.limits.lease);
                true
            }
            _ => false,
        }
    }

    /// An upload has ended. What is still on its way for it begins another one, which ends with its lease. It is in nobody's
    /// way: until then all that it keeps is within the grace period too, unless that is the shorter one.
    pub(crate) fn release(&mut self, upload: UploadId) {
        self.uploads.remove(&upload);
    }

    /// What was put at this time or later may be relied on by an upload.
    pub(crate) fn kept_since_ms(&mut self, now: Duration, now_ms: u64) -> u64 {
        self.expire(now);
        let begun = self.uploads.values().map(|pin| pin.since_ms);
        let begun = begun.chain(self.crowd_ms(now, now_ms)).min();
        begun.unwrap_or(u64::MAX)
    }

    /// Since when the uploads go on that found no room, if there are any: not for longer than one may.
    fn crowd_ms(&self, now: Duration, now_ms: u64) -> Option<u64> {
        let oldest_ms = now_ms.saturating_sub(self.limits.upload_time_max.as_millis() as u64);
        (now < self.crowd_until).then(|| self.crowd_since_ms.max(oldest_ms))
    }

    /// Uploads that go on.
    pub(crate) fn count(&mut self, now: Duration) -> usize {
        self.expire(now);
        self.uploads.len()
    }

    fn expire(&mut self, now: Duration) {
        self.uploads.retain(|_, pin| pin.expires > now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: UploadId = UploadId(1);
    const B: UploadId = UploadId(2);
    const C: UploadId = UploadId(3);
    const LIMITS: PinLimits =
        PinLimits { lease: Duration::from_secs(10), upload_time_max: Duration::from_secs(100), uploads_max: 2 };

    /// Pins at a time that both clocks have.
    struct At(Pins);

    impl At {
        fn pin(&mut self, upload: UploadId, seconds: u64) {
            self.0.pin([upload], at(seconds), seconds * 1000);
        }

        /// In seconds; `None` = nothing is kept.
        fn kept_since(&mut self, seconds: u64) -> Option<u64> {
            let kept_ms = self.0.kept_since_ms(at(seconds), seconds * 1000);
            (kept_ms < u64::MAX).then_some(kept_ms / 1000)
        }
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn what_was_put_since_the_oldest_upload_began_is_kept() {
        let mut pins = At(Pins::new(LIMITS));
        assert_eq!(pins.kept_since(500), None);
        pins.pin(A, 500);
        pins.pin(B, 505);
        assert_eq!(pins.kept_since(509), Some(500));
        assert_eq!(pins.kept_since(510), Some(505));
        assert!(!pins.0.renew(A, at(510)));
        assert!(pins.0.renew(B, at(514)));
        // Each call does the same, and one that was overtaken does not shorten the lease.
        pins.pin(B, 520);
        assert!(pins.0.renew(B, at(515)));
        assert_eq!(pins.kept_since(529), Some(505));
        // What it relied on before its lease ended is not kept again.
        pins.pin(B, 531);
        assert_eq!(pins.kept_since(532), Some(531));
        pins.0.release(B);
        pins.0.release(B);
        assert_eq!(pins.kept_since(532), None);
        assert_eq!(pins.0.count(at(532)), 0);
    }

    #[test]
    fn a_clock_that_is_put_back_unpins_nothing() {
        let mut pins = Pins::new(LIMITS);
        pins.pin([A], at(1), 9_000);
        pins.pin([A], at(2), 3_000);
        assert_eq!(pins.kept_since_ms(at(3), 4_000), 3_000);
    }

    #[test]
    fn nobody_keeps_everything_by_going_on_for_ever() {
        let mut pins = At(Pins::new(LIMITS));
        for seconds in (500..1500).step_by(5) {
            pins.pin(A, seconds);
            let kept = pins.kept_since(seconds).expect("it goes on");
            assert!(kept + 100 >= seconds, "{kept} at {seconds}");
        }
    }

    #[test]
    fn uploads_without_room_are_as_safe_as_others() {
        let mut pins = At(Pins::new(LIMITS));
        pins.pin(A, 500);
        pins.pin(B, 501);
        pins.pin(C, 502);
        assert_eq!(pins.0.count(at(502)), 2);
        pins.0.release(A);
        pins.0.release(B);
        assert_eq!(pins.kept_since(511), Some(502));
        // It finds room with a later call, and relies on what it put before.
        pins.pin(C, 511);
        assert_eq!(pins.kept_since(520), Some(502));
        assert_eq!(pins.kept_since(521), None);
        // Those that have ended make room.
        pins.pin(A, 530);
        pins.pin(B, 531);
        pins.pin(C, 540);
        assert_eq!(pins.kept_since(540), Some(531));
    }

    #[test]
    fn a_crowd_keeps_nothing_for_ever() {
        let mut pins = At(Pins::new(LIMITS));
        for seconds in 500..1500 {
            for upload in 0..5 {
                pins.pin(UploadId(upload), seconds);
            }
            let kept = pins.kept_since(seconds).expect("they go on");
            assert!(kept + 200 >= seconds, "{kept} at {seconds}");
        }
    }
}
