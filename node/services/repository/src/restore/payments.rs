//! Takes the records of payments from the end of the backup's timeline, if the cluster may not have the present ones.
//!
//! No restore undoes a payment, so the result is that of a restore in place: later orders and notices remain.
//! A copy under another name gets none of them, so that it has no more to ask the merchant.

use std::collections::{BTreeMap, HashSet};

use bson::rawdoc;
use futures::TryStreamExt as _;
use serde_bytes::ByteBuf;
use yunbase_base::state::notices::NOTICES;
use yunbase_docdb_core::manage::restore_area;

use super::catalog::Catalog;
use super::notes::{documents_of, note, text_of};
use super::revocations::put;
use super::{OTHER_HISTORY, Restore};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::Kind;

/// The orders and refunds that functions have requested with a callback.
pub(super) const ORDERS: &str = "_sys.pay_orders";
/// The numbers and amounts of all refunds.
pub(super) const REFUNDS: &str = "_sys.pay_refunds";
/// The credentials of WeChat Pay.
pub(super) const MERCHANTS: &str = "_sys.pay_merchants";
/// Merchants are not among them, because the moment may have been chosen to precede a break-in.
const COLLECTIONS: [&str; 5] = [ORDERS, NOTICES, "_sys.pay_lookups", REFUNDS, "_sys.pay_refusals"];
const WRITES_AT_ONCE: usize = 1000;

/// One collection at the end of the timeline.
#[derive(Default)]
pub(super) struct Records {
    definition: ByteBuf,
    pub(super) by_id: BTreeMap<String, Vec<u8>>,
}

/// The records by collection. Empty if those of the restored moment apply.
pub(super) type Payments = BTreeMap<&'static str, Records>;

async fn read(chain: &Chain) -> Result<Payments> {
    let (base, mut payments) = (chain.base().await?, Payments::new());
    for name in COLLECTIONS {
        let documents = documents_of(chain, &base, name).await?.into_iter();
        let by_id = documents.filter_map(|one| Some((text_of(&one, "_id")?, one)));
        payments.entry(name).or_default().by_id.extend(by_id);
    }
    let mut catalog = Catalog::new(&base);
    let mut segments = chain.read(chain.links().await?);
    while let Some(events) = segments.try_next().await? {
        for event in events {
            // Part of a transaction could mark an order as reported without storing its notice.
            if event.position > chain.head.whole {
                break;
            }
            let Some(Records { by_id, .. }) = payments.get_mut(event.collection.as_str()) else {
                continue;
            };
            catalog.apply(&event);
            match event.kind {
                Kind::Put(item) => {
                    let document = item.document.into_vec();
                    by_id.extend(text_of(&document, "_id").map(|id| (id, document)));
                }
                Kind::Remove(id) => drop(by_id.remove(&text_of(&id, "").unwrap_or_default())),
                _ => {}
            }
        }
    }
    payments.retain(|name, records| {
        let Some(tracked) = catalog.by_name.remove(*name) else {
            return false;
        };
        records.definition = tracked.definition;
        true
    });
    Ok(payments)
}

impl Restore {
    /// Whether the environment took payments at the restored moment.
    pub fn has_merchants(&self) -> bool {
        self.has_documents(MERCHANTS)
    }

    /// Reads the later records, or warns that they are damaged.
    pub(super) async fn read_later_payments(&mut self) -> Result<()> {
        let lacks_present = self.plan.creates_environment || self.notes.iter().any(|one| one.kind == OTHER_HISTORY);
        if !lacks_present || self.settings.is_empty() || self.chain.env != self.plan.target {
            return Ok(());
        }
        if self.has_merchants() {
            let text = "payments and refunds after the last backup are unknown; before timers run (`recovery restore --paused` stops them), compare the merchant's bill with the orders of";
            let target = vec![self.plan.target.clone()];
            self.notes.extend(note("unknown_payments", text, target));
        }
        let newest = self.newest().await?;
        if self.is_end_of(&newest) {
            return Ok(());
        }
        match read(&newest).await {
            Ok(payments) => self.payments = payments,
            Err(error) => {
                error.into_damage()?;
                if self.has_merchants() {
                    let text = "orders and payment notices from after the moment are missing, so compare with the merchant's bill; this later backup is damaged";
                    let damaged = vec![newest.id.clone()];
                    self.notes.extend(note("unread_payments", text, damaged));
                }
            }
        }
        Ok(())
    }

    /// Replaces the records in the area with the later ones.
    pub(super) async fn write_later_payments(&self) -> Result<()> {
        // Between the numbers of the loading and of the revocations.
        let (loader, area) = (self.loader(1 << 60), restore_area(&self.id.env));
        for name in COLLECTIONS {
            let Some(Records { definition, by_id }) = self.payments.get(name) else {
                continue;
            };
            // The collection may have been created after the moment.
            self.define(name, definition).await?;
            let mut unchanged = HashSet::new();
            let mut pages = self.cluster.documents(&area, name);
            while let Some(page) = pages.try_next().await? {
                let mut removals = Vec::new();
                for one in page {
                    let Some(id) = text_of(&one.document, "_id") else {
                        continue;
                    };
                    match by_id.get(&id) {
                        Some(later) if later[..] == one.document[..] => {
                            unchanged.insert(id);
                        }
                        Some(_) => {}
                        None => {
                            let id = rawdoc! { "": id.as_str() }.into_bytes();
                            removals.push((name, Kind::Remove(id.into())));
                        }
                    }
                }
                loader.changes(removals).await?;
            }
            let mut writes = Vec::new();
            for (id, document) in by_id {
                if !unchanged.contains(id) {
                    writes.push((name, put(document.clone())));
                }
                if writes.len() == WRITES_AT_ONCE {
                    loader.changes(std::mem::take(&mut writes)).await?;
                }
            }
            loader.changes(writes).await?;
        }
        Ok(())
    }
}
