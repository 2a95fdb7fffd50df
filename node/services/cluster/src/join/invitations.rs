//! The invitations that `yunbase setup --grow` has left with this node. Each admits one disk, for an hour.
//!
//! They are only in this node's memory. A member or an owner who can write the cluster's documents therefore cannot create one,
//! and no copy of a disk contains one. The node cannot decrypt their content.

#![allow(clippy::result_large_err, reason = "the error of tonic's services")]

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use subtle::ConstantTimeEq as _;
use tonic::Status;
use yunbase_net::joining_proto::{FetchRequest, FetchResponse, Invitation};

/// Long enough to rent a server and to open its port.
const LIFETIME: Duration = Duration::from_secs(3600);
/// One server needs two more.
pub const INVITATIONS_MAX: usize = 2;

struct Entry {
    invitation: Invitation,
    expires: Instant,
    /// The disk that has claimed it.
    disk_id: Option<String>,
}

#[derive(Default)]
pub(super) struct Invitations(Mutex<Vec<Entry>>);

impl Invitations {
    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with<T>(&self, secret: &str, now: Instant, then: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        let mut entries = self.entries();
        entries.retain(|entry| now < entry.expires);
        let matches = |entry: &&mut Entry| bool::from(entry.invitation.secret.as_bytes().ct_eq(secret.as_bytes()));
        entries.iter_mut().find(matches).map(then)
    }

    /// Revokes all earlier invitations.
    pub(super) fn replace(&self, invitations: Vec<Invitation>, now: Instant) {
        let entries =
            invitations.into_iter().map(|invitation| Entry { invitation, expires: now + LIFETIME, disk_id: None });
        *self.entries() = entries.take(INVITATIONS_MAX).collect();
    }

    pub(super) fn contains(&self, secret: &str, now: Instant) -> bool {
        self.with(secret, now, |_| ()).is_some()
    }

    /// The disk that claimed an invitation can ask again, in case the response was lost.
    pub(super) fn fetch(&self, request: &FetchRequest, now: Instant) -> Result<FetchResponse, Status> {
        if request.claims && !super::is_disk_id(&request.disk_id) {
            return Err(Status::invalid_argument("a joining node must specify its disk"));
        }
        let fetched = self.with(&request.secret, now, |entry| {
            if entry.disk_id.as_ref().is_some_and(|id| *id != request.disk_id) {
                return None;
            }
            let mut keys = String::new();
            if request.claims {
                entry.disk_id = Some(request.disk_id.clone());
                keys.clone_from(&entry.invitation.keys);
            }
            let settings = entry.invitation.settings.clone();
            Some(FetchResponse { settings, keys })
        });
        fetched.flatten().ok_or_else(|| Status::permission_denied(
            "the token was used by another server, has expired or was replaced; get a new line with `yunbase setup --grow`",
        ))
    }

    /// Whether this disk has claimed the invitation.
    pub(super) fn admits(&self, secret: &str, disk_id: &str, now: Instant) -> bool {
        self.with(secret, now, |entry| entry.disk_id.as_deref() == Some(disk_id)) == Some(true)
    }

    /// Call this before the disk's id is stored, because members can read it from then on.
    pub(super) fn discard_keys(&self, secret: &str, now: Instant) {
        self.with(secret, now, |entry| entry.invitation.keys = String::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(all: &Invitations, secrets: &[&str], now: Instant) {
        let invitations = secrets.iter().map(|secret| Invitation {
            secret: (*secret).to_owned(),
            settings: "settings".to_owned(),
            keys: "keys".to_owned(),
        });
        all.replace(invitations.collect(), now);
    }

    fn request(secret: &str, disk: &str, claims: bool) -> FetchRequest {
        FetchRequest { secret: secret.to_owned(), disk_id: disk.repeat(32), claims }
    }

    #[test]
    fn an_invitation_gives_its_keys_to_one_disk_until_that_has_joined() {
        let (all, now) = (Invitations::default(), Instant::now());
        offer(&all, &["one", "two"], now);
        let keys = |secret, disk, claims| Some(all.fetch(&request(secret, disk, claims), now).ok()?.keys);
        let admits = |disk: &str| all.admits("one", &disk.repeat(32), now);
        for (secret, disk) in [("", "a"), ("another token", "a"), ("one", "")] {
            assert_eq!(keys(secret, disk, true), None);
        }
        assert_eq!(keys("one", "b", false).unwrap(), "");
        assert!(!admits("b") && !admits(""));
        for _ in 0..2 {
            assert_eq!(keys("one", "a", true).unwrap(), "keys");
        }
        assert_eq!([keys("one", "b", true), keys("one", "", false)], [None, None]);
        all.discard_keys("one", now);
        assert_eq!(keys("one", "a", true).unwrap(), "");
        assert!(admits("a") && !admits("b"));
        assert_eq!(keys("two", "b", true).unwrap(), "keys");
    }

    #[test]
    fn an_invitation_ends_after_an_hour_or_with_the_next_ones() {
        let (all, now) = (Invitations::default(), Instant::now());
        offer(&all, &["old"], now);
        offer(&all, &["one", "two", "three"], now);
        assert_eq!(["old", "two", "three"].map(|secret| all.contains(secret, now)), [false, true, false]);
        let claim = request("one", "a", true);
        assert!(all.fetch(&claim, now + Duration::from_secs(3599)).is_ok());
        let late = now + Duration::from_secs(3600);
        assert!(!all.admits("one", &claim.disk_id, late));
        assert!(all.fetch(&claim, late).is_err());
    }
}
