//! Stores a changed page as a patch to the page that the previous backup has in its place.
//!
//! A patch is made by comparing the documents with those in the repository, so it relies on neither the change log nor a
//! clock. The new backup lists the objects that it needs itself, and does not depend on the previous one. In any doubt, the
//! page is stored whole.
//!
//! The objects below a patch still hold the versions that it replaces. A page is therefore stored whole at once if one of
//! those names an erased user, and otherwise after at most 60 days.
//!
//! A hash for each document would save downloading the earlier page, but needs a second object for each page and would
//! not notice a damaged one.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;

use yunbase_base::clock::now_ms;

use super::erased::Erased;
use super::listing::Listing;
use crate::chain::Chain;
use crate::cluster::Retrying;
use crate::error::Result;
use crate::format::{Id, Item, Page, Patched, encode, object_path};
use crate::page::{Step, apply, diff};
use crate::repository::Repository;

/// A patch to a smaller page saves less than its requests cost.
const PAGE_BYTES_MIN: usize = 32 << 10;
/// The patches of a page take at most this part of its size.
const PAGE_TO_PATCH_MIN: usize = 4;
/// The first patch is kept while the changes since are at most this part of it. Otherwise one patch replaces both.
const FIRST_TO_SECOND_MIN: usize = 8;
const DAY_MS: i64 = 86_400_000;
/// How long a page stays patched. Each page draws its own time, so that they are not all stored again on the same day.
const PATCHED_MS: RangeInclusive<i64> = 20 * DAY_MS..=60 * DAY_MS;

pub(super) fn short_hash(bytes: &[u8]) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = *blake3::hash(bytes).as_bytes();
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// What a full backup knows of the repository. The default knows nothing, and patches nothing.
#[derive(Default)]
pub(super) struct Earlier {
    pub(super) listing: Listing,
    /// The pages of the previous backup, by their place.
    pages: HashMap<u64, Page>,
    erased: Erased,
}

impl Earlier {
    /// Without a `previous` backup that can be read, all pages are stored whole.
    pub(super) async fn read(cluster: &Retrying, listing: Listing, previous: Option<&Chain>) -> Result<Self> {
        let mut earlier = Self { listing, ..Self::default() };
        let Some(previous) = previous else {
            return Ok(earlier);
        };
        let base = previous.base().await;
        let base = base.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
        let pages = base.into_iter().flat_map(|collection| collection.pages);
        earlier.pages = pages.map(|page| (page.layout.place, page)).collect();
        if previous.env != crate::CLUSTER {
            earlier.erased = Erased::read(cluster, &previous.env).await?;
        }
        Ok(earlier)
    }

    /// Stores `page`, whose `items` take `bytes`, as a patch. `None` if it must be stored whole, or is already.
    pub(super) async fn patch(
        &self,
        repository: &Repository,
        env: &str,
        page: &Page,
        (items, bytes): (&[Item], usize),
    ) -> Result<Option<Patched>> {
        let Some(old) = self.pages.get(&page.layout.place) else {
            return Ok(None);
        };
        let is_usable = old.objects().all(|id| self.listing.contains(&id))
            && old.layout.patched.is_none_or(|one| (0..=*PATCHED_MS.end()).contains(&(one.expires_ms - now_ms())));
        if !is_usable || bytes < PAGE_BYTES_MIN || self.listing.contains(&page.id) {
            return Ok(None);
        }
        let is_checked = |one: &Patched| one.erasures == self.erased.digest;
        if old.id == page.id && old.layout.patched.as_ref().is_some_and(is_checked) {
            return Ok(old.layout.patched);
        }
        let patched = self.compare(repository, env, old, (items, bytes)).await;
        patched.or_else(|error| error.into_damage().map(|_| None))
    }

    async fn compare(
        &self,
        repository: &Repository,
        env: &str,
        old: &Page,
        (items, bytes): (&[Item], usize),
    ) -> Result<Option<Patched>> {
        let before = old.layout.patched;
        let whole_id = before.map_or(old.id, |one| one.whole);
        let whole: Vec<Item> = repository.get(&object_path(env, &whole_id)).await?;
        if self.hides_erased(&whole, items) {
            return Ok(None);
        }
        let mut record = encode(&diff(&whole, items));
        if record.len() * PAGE_TO_PATCH_MIN > bytes {
            return Ok(None);
        }
        let mut kept = None;
        if let Some(Patched { first, .. }) = before {
            let patch: Vec<Step> = repository.get(&object_path(env, &first)).await?;
            let first_bytes = encode(&patch).len();
            let Some(middle) = apply(&whole, patch) else {
                return Ok(None);
            };
            let second = encode(&diff(&middle, items));
            if second.len() * FIRST_TO_SECOND_MIN <= first_bytes && !self.hides_erased(&middle, items) {
                (kept, record) = (Some(first), second);
            }
        }
        let id: Id = repository.id("patch", &record);
        if !self.listing.contains(&id) {
            repository.put(&object_path(env, &id), record).await?;
        }
        let drawn_ms = now_ms() + rand::random_range(PATCHED_MS);
        Ok(Some(Patched {
            whole: whole_id,
            first: kept.unwrap_or(id),
            second: kept.map(|_| id),
            expires_ms: before.map_or(drawn_ms, |one| one.expires_ms),
            erasures: self.erased.digest,
        }))
    }

    /// Whether `old` has a document that `new` lacks, and that names an erased user.
    fn hides_erased(&self, old: &[Item], new: &[Item]) -> bool {
        if self.erased.is_empty() {
            return false;
        }
        let present: HashSet<&Item> = new.iter().collect();
        let mut replaced = old.iter().filter(|item| !present.contains(*item));
        replaced.any(|item| self.erased.is_named_in(&item.document))
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use object_store::ObjectStoreExt as _;
    use object_store::path::Path;

    use super::*;
    use crate::format::Layout;
    use crate::lock::Lock;
    use crate::merge::tests::empty_chain;

    fn order(number: usize, owner: &str) -> Item {
        let text = "x".repeat(650);
        let document = rawdoc! { "_id": number as i64, "_openid": owner, "text": text };
        Item { document: document.into_bytes().into(), contents: Vec::new() }
    }

    fn orders(count: usize) -> Vec<Item> {
        let numbered = |number: usize| order(number, &format!("user-{number:04}"));
        (0..count).map(numbered).collect()
    }

    /// Backs up one page after `old`, and checks that it reads back.
    async fn back_up(chain: &Chain, old: Option<Page>, items: &[Item], erased: &[&str]) -> Page {
        let (repository, record) = (&chain.repository, encode(&items));
        let lock = Lock::for_backup(repository, "shop").await.unwrap();
        let mut earlier = Earlier {
            listing: Listing::read(repository, "shop", &lock).await.unwrap(),
            pages: old.into_iter().map(|page| (0, page)).collect(),
            erased: Erased::default(),
        };
        for name in erased {
            let erasure = rawdoc! { "subject": { "uids": [], "owners": [*name] } };
            earlier.erased.add(erasure.as_bytes());
        }
        let mut page = Page {
            id: repository.id("page", &record),
            documents: items.len() as u64,
            has_contents: false,
            damaged_files: 0,
            layout: Layout::default(),
        };
        let patched = earlier.patch(repository, "shop", &page, (items, record.len()));
        let patched = patched.await.unwrap();
        page.layout.patched = patched;
        if patched.is_none() {
            let path = object_path("shop", &page.id);
            repository.put(&path, record).await.unwrap();
        }
        lock.release().await;
        assert!(chain.page(&page).await.unwrap() == items);
        page
    }

    #[tokio::test]
    async fn sixty_days_of_changes_store_under_two_percent_a_day() {
        let (chain, mut items) = (empty_chain().await, orders(1000));
        let (mut page, mut stored) = (back_up(&chain, None, &items, &[]).await, 0);
        for day in 0..60 {
            items[day * 13] = order(day * 13, "changed");
            page = back_up(&chain, Some(page), &items, &[]).await;
            let newest = page.layout.patched.unwrap().patches().pop().unwrap();
            let path = object_path("shop", &newest);
            let patch: Vec<Step> = chain.repository.get(&path).await.unwrap();
            stored += encode(&patch).len();
        }
        assert!(stored / 60 < encode(&items).len() / 50, "{stored}");
        let unchanged = back_up(&chain, Some(page), &items, &[]).await;
        assert!(unchanged.objects().eq(page.objects()));
    }

    #[tokio::test]
    async fn a_page_is_stored_whole_when_it_expires_or_hides_an_erased_user() {
        let (chain, mut items) = (empty_chain().await, orders(100));
        let whole = back_up(&chain, None, &items, &[]).await;
        items.remove(7);
        let patched = back_up(&chain, Some(whole), &items, &[]).await;
        let other = back_up(&chain, Some(patched), &items, &["somebody"]).await;
        assert!(other.layout.patched.is_some());
        let erased = back_up(&chain, Some(other), &items, &["somebody", "user-0007"]).await;
        assert!(erased.layout.patched.is_none());

        // The second is the time of a clock that was ahead.
        for expires_ms in [now_ms() - 1, now_ms() + 61 * DAY_MS] {
            items.pop();
            let mut page = back_up(&chain, Some(erased), &items, &[]).await;
            page.layout.patched.as_mut().unwrap().expires_ms = expires_ms;
            let expired = back_up(&chain, Some(page), &items, &[]).await;
            assert!(expired.layout.patched.is_none());
        }
    }

    #[tokio::test]
    async fn no_patch_is_made_to_a_damaged_page_and_a_wrong_one_is_damage() {
        let (chain, mut items) = (empty_chain().await, orders(100));
        let whole = back_up(&chain, None, &items, &[]).await;
        items.pop();
        let patched = back_up(&chain, Some(whole), &items, &[]).await;
        let mut wrong = patched;
        wrong.id = whole.id;
        assert!(chain.page(&wrong).await.is_err());

        let path = Path::from(object_path("shop", &whole.id));
        let store = &chain.repository.store;
        store.put(&path, vec![0_u8; 99].into()).await.unwrap();
        items.pop();
        let next = back_up(&chain, Some(patched), &items, &[]).await;
        assert!(next.layout.patched.is_none());
    }
}
