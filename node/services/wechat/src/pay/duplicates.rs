//! Refuses a refund that may be the retry of another one under a new number, which WeChat Pay would pay out twice.
//!
//! A request is stored as unanswered before it is sent. It stays so until the app gets the refund in a result or accepts its
//! notice; a lookup does not change that. An interrupted request therefore errs towards a refusal. A restore or an undo makes the later refunds
//! unanswered again, and for other calls it stays so until the call that got the result has returned.
//! For the other calls of its function that had already arrived, a refund stays unanswered to their end.
//!
//! All requests to the server of an HTTP function share one key, so the node cannot tell which of them got a refund, or whether that one
//! has ended well. Such a refund stays unanswered until it is queried or its notice is accepted.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{Document, doc};
use futures::future::BoxFuture;
use yunbase_base::call::ReadLevel;
use yunbase_base::clock::now_ms;
use yunbase_base::functions::keys::{FunctionKeys, Receipt};

use super::arguments::Arguments;
use super::client::Client;
use super::lookups::ARRIVAL_MS_MAX;
use super::reports::state;
use super::results::Refusal;
use crate::error::Result;
use crate::records::{OrderKey, REFUNDS, RefundNumbers};
use crate::{Context, Wechat};

/// How long after a query the app is taken to store its result.
const STORING_MS_MAX: i64 = 60_000;
/// Far more requests of one amount than have an unknown outcome at a time.
const UNCONFIRMED_MAX: usize = 1000;
/// For the write that follows the return of a call.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(5);
/// A concurrent request withdraws with three writes. It gets a second, because a function has three by default.
const WITHDRAWAL_POLLS_MAX: u32 = 50;
const WITHDRAWAL_PAUSE: Duration = Duration::from_millis(20);
/// The `run` of a refund whose call has no receipt.
const UNOBSERVED: &str = "unobserved";

/// A refund that keeps equal ones from being sent.
pub(super) struct Unanswered {
    pub(super) number: String,
    is_made: bool,
    /// Whether its call had no receipt, so that a repetition by the same function would not answer it.
    is_unobserved: bool,
}

/// A call of a function that asks for a refund. Two of one function that overlap may be a double tap, also if one waits for the other.
pub(super) struct Tap {
    function: String,
    /// Tells the call from others. A client can choose the request id, but not this.
    call: String,
    arrived_at_ms: i64,
    /// It writes nothing after this time.
    until_ms: i64,
    /// Shows whether it returns. An HTTP function has none, nor has a function that it calls.
    receipt: Option<Arc<Receipt>>,
}

impl Tap {
    /// Whether its key may serve several requests, as that of an HTTP function does.
    pub(super) fn may_be_many_calls(&self) -> bool {
        self.receipt.is_none()
    }
}

impl Wechat {
    /// The call that has the key `key_id`.
    pub(super) fn tap_of(&self, key_id: &str) -> Option<Tap> {
        let keys = FunctionKeys::of_cluster(self.map.clone());
        let holder = keys.holder_of(key_id)?;
        Some(Tap {
            function: holder.function,
            call: blake3::hash(key_id.as_bytes()).to_hex()[..16].to_owned(),
            arrived_at_ms: holder.issued_at_ms?,
            until_ms: holder.right.until_ms,
            receipt: keys.request_receipt(key_id),
        })
    }

    /// An equal refund that another call of the same function has made since `tap` arrived.
    pub(super) async fn find_simultaneous(
        &self,
        context: &Context,
        key: &OrderKey,
        arguments: &Arguments,
        tap: &Tap,
    ) -> Result<Option<Unanswered>> {
        // The key of a server is as old as its process. Its refunds keep each other out by their `run`.
        if tap.may_be_many_calls() {
            return Ok(None);
        }
        let filter = doc! {
            "mch_id": &key.mch_id,
            "fen": key.fen,
            "made.function": &tap.function,
            "made.call": { "$ne": &tap.call },
            "made.at_ms": { "$gt": tap.arrived_at_ms },
        };
        let out_trade_no = arguments.text("out_trade_no")?;
        let transaction_id = arguments.text("transaction_id")?;
        let numbers = (out_trade_no.as_deref(), transaction_id.as_deref());
        let mut others = self.find_refunds(context, numbers, filter).await?.into_iter();
        let other = others.find(|other| other.out_refund_no != key.number);
        Ok(other.map(|other| Unanswered::of(&other, true)))
    }

    /// The unanswered refunds of the same order and amount, of which the refund `key` could be a duplicate.
    pub(super) async fn unanswered_like(
        &self,
        context: &Context,
        client: &Client<'_>,
        key: &OrderKey,
        arguments: &Arguments,
        tap: Option<&Tap>,
    ) -> Result<Vec<RefundNumbers>> {
        let id = RefundNumbers::id_of(key);
        let own: Option<RefundNumbers> = self.collection(context, REFUNDS).get(&id).await?;
        // Repeating a refund that WeChat Pay has made pays nothing. Any other stored request may itself be a duplicate,
        // whose node died before it could refuse it.
        if own.is_some_and(|own| !own.refund_id.is_empty() || own.unanswered_at_ms.is_none()) {
            return Ok(Vec::new());
        }
        let own_run = tap.and_then(|tap| tap.receipt.as_ref()).map(|receipt| receipt.id.clone());
        let filter = doc! {
            "mch_id": &key.mch_id,
            "fen": key.fen,
            "$or": [
                { "unanswered_at_ms": { "$exists": true } },
                { "run": { "$exists": true, "$ne": own_run } },
            ],
        };
        let out_trade_no = arguments.text("out_trade_no")?;
        let transaction_id = arguments.text("transaction_id")?;
        let numbers = (out_trade_no.as_deref(), transaction_id.as_deref());
        let mut others = self.find_refunds(context, numbers, filter.clone()).await?;
        others.extend(Box::pin(self.named_otherwise(context, client, numbers, filter)).await?);
        others.retain(|other| other.id != id);
        others.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(others)
    }

    /// The unconfirmed requests in `filter` that have named this order only by its other number. If WeChat Pay does not say what that
    /// is, they all count.
    async fn named_otherwise(
        &self,
        context: &Context,
        client: &Client<'_>,
        numbers: (Option<&str>, Option<&str>),
        mut filter: Document,
    ) -> Result<Vec<RefundNumbers>> {
        let (by, number) = match numbers {
            (Some(number), None) => ("out_trade_no", number),
            (None, Some(number)) => ("transaction_id", number),
            _ => return Ok(Vec::new()),
        };
        filter.insert(by, "");
        let refunds = self.collection(context, REFUNDS);
        let mut others: Vec<RefundNumbers> =
            refunds.find(filter, "requested_at", UNCONFIRMED_MAX, ReadLevel::Linearizable).await?;
        if !others.is_empty()
            && let Ok(Ok(order)) = client.order(by, number).await
        {
            others.retain(|other| {
                order["out_trade_no"] == other.out_trade_no || order["transaction_id"] == other.transaction_id
            });
        }
        Ok(others)
    }

    /// The first of `others` that was or may have been made.
    pub(super) async fn find_possibly_made(&self, client: &Client<'_>, others: &[RefundNumbers]) -> Option<Unanswered> {
        let now_ms = self.clock.now_unix_ms();
        for other in others {
            let may_arrive = other.unanswered_at_ms.is_some_and(|ms| now_ms - ms < ARRIVAL_MS_MAX);
            let is_made = match client.refund(&other.out_refund_no).await {
                // An abnormal refund is not closed: it can still succeed.
                Ok(Ok(refund)) if state(&refund) == "CLOSED" => continue,
                Ok(Ok(_)) => true,
                Ok(Err(refusal)) if refusal.is_not_found() && !may_arrive => continue,
                _ => !other.refund_id.is_empty(),
            };
            return Some(Unanswered::of(other, is_made));
        }
        None
    }

    /// A request that was stored after `known` was read, and takes precedence over the stored request `key`.
    ///
    /// Of two concurrent requests, at least one finds the other. If both do, the higher number withdraws. The lower one proceeds
    /// only once the other's record is gone, because it cannot know whether it was found.
    pub(super) async fn find_concurrent(
        &self,
        context: &Context,
        client: &Client<'_>,
        key: &OrderKey,
        arguments: &Arguments,
        tap: Option<&Tap>,
        known: &[RefundNumbers],
    ) -> Result<Option<Unanswered>> {
        let mut others = self.unanswered_like(context, client, key, arguments, tap).await?;
        others.retain(|other| {
            !known.iter().any(|one| one.id == other.id && one.unanswered_at_ms == other.unanswered_at_ms)
        });
        let (refunds, mut polls) = (self.collection(context, REFUNDS), 0);
        // In ascending order, so a request that must withdraw does not wait first.
        for mut stored in others.into_iter().map(Some) {
            while let Some(other) = stored {
                let is_made = !other.refund_id.is_empty();
                if is_made || other.out_refund_no < key.number || polls == WITHDRAWAL_POLLS_MAX {
                    return Ok(Some(Unanswered::of(&other, is_made)));
                }
                polls += 1;
                tokio::time::sleep(WITHDRAWAL_PAUSE).await;
                stored = refunds.get(&other.id).await?;
            }
        }
        Ok(None)
    }

    /// Records that the app has the outcome of the refunds `numbers`. A failure is only logged, because the app must still
    /// get that outcome. `made_by` is the call whose request has just succeeded.
    pub(super) async fn mark_answered(&self, context: &Context, mch_id: &str, numbers: &[&str], made_by: Option<&Tap>) {
        let ids: Vec<String> = numbers.iter().map(|number| RefundNumbers::id(mch_id, number)).collect();
        let is_open = ["unanswered_at_ms", "run"].map(|field| doc! { field: { "$exists": true } });
        let filter = doc! { "_id": { "$in": ids.clone() }, "$or": is_open.to_vec() };
        let mut set = doc! { "stored_by_ms": self.clock.now_unix_ms() + STORING_MS_MAX };
        let mut unset = doc! { "unanswered_at_ms": "", "run": "" };
        if let Some(Tap { function, call, until_ms, receipt, .. }) = made_by {
            set.insert("made", doc! { "function": function, "call": call, "at_ms": now_ms() });
            set.insert("stored_by_ms", until_ms);
            if let Some(receipt) = receipt {
                receipt.add(self.mark_stored(context, ids, receipt.id.clone()));
            }
            set.insert("run", receipt.as_ref().map_or(UNOBSERVED, |receipt| receipt.id.as_str()));
            unset.remove("run");
        }
        let update = doc! { "$set": set, "$unset": unset };
        let refunds = self.collection(context, REFUNDS);
        if let Err(error) = refunds.update_all(filter, update).await {
            tracing::warn!(env = context.env, ?numbers, %error, "failed to mark refunds as answered");
        }
    }

    /// The write by which the call `run` releases its refunds once it has returned. If it fails, they must be queried first.
    fn mark_stored(&self, context: &Context, ids: Vec<String>, run: String) -> BoxFuture<'static, ()> {
        let (store, scope) = self.store(context);
        Box::pin(async move {
            let store = store.until(Instant::now() + RECEIPT_TIMEOUT);
            let (filter, update) = (doc! { "_id": { "$in": ids }, "run": run }, doc! { "$unset": { "run": "" } });
            if let Err(error) = store.update::<Document>(&scope, REFUNDS, &filter, &update).await {
                tracing::warn!(env = scope.env, %error, "failed to record that the call of a refund has returned");
            }
        })
    }
}

impl Unanswered {
    fn of(refund: &RefundNumbers, is_made: bool) -> Self {
        Self { number: refund.out_refund_no.clone(), is_made, is_unobserved: refund.run.as_deref() == Some(UNOBSERVED) }
    }

    pub(super) fn refusal(&self, key: &OrderKey) -> Refusal {
        let (earlier, number, fen) = (&self.number, &key.number, key.fen);
        let remedy = if self.is_unobserved { "query" } else { "repeat or query" };
        let outcome = match self.is_made {
            true if self.is_unobserved => {
                "was made, and the app may not know that: the node cannot tell whether its call has stored the result, as in an HTTP function"
            }
            true => {
                "was made, and the app may not know that: a simultaneous call made it, its result did not arrive, its call failed, or a restore or an undo lost it"
            }
            false => "is in progress or still has an unknown outcome",
        };
        Refusal {
            code: "DUPLICATE_REFUND".to_owned(),
            message: format!(
                "the refund `{number}` was not sent, because the refund `{earlier}` of {fen} fen for the same order {outcome}; {remedy} the `outRefundNo` `{earlier}`, and once that succeeds a further refund is accepted"
            ),
            is_definite: true,
        }
    }
}
