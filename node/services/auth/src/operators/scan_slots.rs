//! Scans occupy numbered slots, a fixed number for each bucket of addresses, which limits how many scans unauthenticated
//! clients can create.

use std::net::IpAddr;

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::Origin;
use yunbase_base::system_store::{Changes, Kept};

use super::{Operators, busy};
use crate::{AuthError, AuthResult, Counted, Reason, random_bytes};

/// The members that every kind of scan has.
#[derive(Deserialize)]
struct Slot {
    #[serde(rename = "_id")]
    id: String,
    until_ms: i64,
}

impl Operators {
    pub(super) fn check_browser(&self, browser: &str) -> AuthResult<()> {
        let most = self.limits.browser_chars_max;
        if browser.chars().count() > most {
            return Err(AuthError::argument(format!("a browser name may have at most {most} characters")));
        }
        Ok(())
    }

    /// Stores the scan that `make` builds for a free slot of `collection`, and returns the slot.
    pub(super) async fn fill_slot<T: Serialize>(
        &self,
        origin: &Origin,
        address: Option<IpAddr>,
        collection: &str,
        make: impl Fn(String) -> T,
    ) -> AuthResult<String> {
        let scope = self.scope(&origin.request_id, address);
        let counted = Counted::Address(scope.address);
        let bucket = self.auth.bucket(&scope, &counted, self.limits.scan_buckets).await?;
        let slots: Vec<String> = (0..self.limits.scans_per_bucket).map(|number| format!("{bucket}-{number}")).collect();
        for _ in 0..self.limits.rounds_max {
            let now_ms = self.clock.now_unix_ms();
            let filter = doc! { "_id": { "$in": &slots } };
            let known: Vec<Kept<Slot>> = self.store.kept(collection, filter).await?;
            let at = |slot: &String| known.iter().find(|scan| scan.record.id == *slot);
            let is_free = |slot: &&String| at(slot).is_none_or(|scan| scan.record.until_ms <= now_ms);
            let free: Vec<&String> = slots.iter().filter(is_free).collect();
            // A random one, so that concurrent requests seldom conflict.
            let [draw] = random_bytes::<1>(self.auth.random());
            let Some(&slot) = free.get(usize::from(draw) % free.len().max(1)) else {
                return Err(AuthError::new(
                    Reason::ResourceExhausted,
                    "too many QR code sign-ins are pending from your network; sign in with a password, or wait two minutes",
                ));
            };
            let mut changes = Changes::default();
            match at(slot) {
                Some(old) => changes.expect(collection, old)?,
                None => changes.expect_none(collection, slot),
            }
            changes.put(collection, slot, &make(slot.clone()))?;
            if self.store.commit(changes).await? {
                return Ok(slot.clone());
            }
        }
        busy()
    }
}
