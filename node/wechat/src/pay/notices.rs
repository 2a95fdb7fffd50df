//! The public route at which WeChat Pay reports payments and refunds.
//!
//! Anyone can reach it. A notice is accepted only if WeChat Pay has signed it recently, it decrypts with the merchant's
//! key, and it matches a stored order. It is committed before it is acknowledged, and WeChat Pay repeats it until then.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Json, Router};
use http::{HeaderMap, StatusCode};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_net::limits::Limits;

use super::{keys, results};
use crate::error::{Error, Result, excerpt};
use crate::records::{MerchantRecord, NOTICES, Notice, ORDERS, Order};
use crate::{Context, Wechat};

/// A notice has about a kilobyte, and more with the details of coupons.
const BODY_BYTES_MAX: usize = 256 << 10;
/// All notices that one node holds in memory.
const BODY_BYTES_IN_FLIGHT_MAX: usize = 32 << 20;
/// Notices that one node verifies and stores at a time.
const REQUESTS_MAX: usize = 256;
/// WeChat Pay waits no longer for an acknowledgment.
const TIMEOUT: Duration = Duration::from_secs(5);

struct Receiver {
    wechat: Arc<Wechat>,
    limits: Limits,
    memory: Arc<Semaphore>,
    requests: Semaphore,
}

/// The route `POST /wechat/pay/{env}`.
pub fn notice_routes(wechat: Arc<Wechat>) -> Router {
    let receiver = Receiver {
        wechat,
        limits: Limits {
            body_bytes_max: BODY_BYTES_MAX,
            body_drain_bytes_max: BODY_BYTES_MAX,
            ..Limits::default()
        },
        memory: Arc::new(Semaphore::new(BODY_BYTES_IN_FLIGHT_MAX)),
        requests: Semaphore::new(REQUESTS_MAX),
    };
    let route = Router::new().route("/wechat/pay/{env}", post(receive));
    route.with_state(Arc::new(receiver))
}

async fn receive(
    State(receiver): State<Arc<Receiver>>,
    Path(env): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let body = match yunbase_net::body::read(body, &receiver.limits, &receiver.memory).await {
        Ok(body) => body,
        Err(failure) => return refusal(StatusCode::BAD_REQUEST, &failure.message),
    };
    let Ok(_permit) = receiver.requests.try_acquire() else {
        return refusal(StatusCode::SERVICE_UNAVAILABLE, "too many notices");
    };
    let context = Context::of_node(&env, Instant::now() + TIMEOUT);
    let outcome = receiver.wechat.accept(&context, &headers, &body.bytes);
    let Err(error) = outcome.await else {
        return StatusCode::NO_CONTENT.into_response();
    };
    let (env, request_id) = (excerpt(&env), context.request_id);
    tracing::warn!(env, request_id, %error, "refused a payment notice");
    // Only the log says why: the sender may be probing for merchants and orders.
    match error {
        Error::Database(_) => refusal(StatusCode::SERVICE_UNAVAILABLE, "cannot store the notice"),
        _ => refusal(StatusCode::UNAUTHORIZED, "cannot verify the notice"),
    }
}

fn refusal(status: StatusCode, message: &str) -> Response {
    (status, Json(json!({ "code": "FAIL", "message": message }))).into_response()
}

fn invalid(why: impl Into<String>) -> Error {
    Error::Argument(why.into())
}

impl Wechat {
    /// Where WeChat Pay sends the notices of `env`; `None` if the node does not know its public address.
    pub(crate) fn notify_url(&self, env: &str) -> Option<String> {
        Some(format!("{}/wechat/pay/{env}", self.public_url.as_ref()?))
    }

    /// Verifies and stores a notice. A repeated one is accepted and changes nothing.
    pub(super) async fn accept(
        &self,
        context: &Context,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<()> {
        if context.env == CLUSTER_ENV || !self.keys.has_env(&context.env) {
            return Err(invalid("the environment does not exist"));
        }
        let mut refusal = invalid("the environment has no merchant");
        let serial = yunbase_net::head::text(headers, "wechatpay-serial");
        let mut merchants = self.merchants(context).await?;
        // A notice names its merchant only in the encrypted part, but each merchant has its own key id.
        if merchants
            .iter()
            .any(|one| Some(&*one.public_key_id) == serial)
        {
            merchants.retain(|one| Some(&*one.public_key_id) == serial);
        } else {
            merchants.truncate(1);
        }
        for merchant in merchants {
            match self.open(context, &merchant, headers, body) {
                Ok(resource) => return self.store_notice(context, &merchant, &resource).await,
                Err(error) => refusal = error,
            }
        }
        Err(refusal)
    }

    /// Returns the decrypted resource of a notice for `merchant`.
    fn open(
        &self,
        context: &Context,
        merchant: &MerchantRecord,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Value> {
        let key = merchant.verifying_key()?;
        (key.verify(headers, body, self.clock.now_unix_ms())).map_err(invalid)?;
        let envelope: Value = serde_json::from_slice(body).unwrap_or_default();
        let member = |name: &str| envelope["resource"][name].as_str().unwrap_or_default();
        let key = self.api_v3_key(&context.env, merchant)?;
        let (nonce, associated) = (member("nonce"), member("associated_data"));
        let plain = keys::decrypt(&key, nonce, associated, member("ciphertext"))
            .ok_or_else(|| invalid("it does not decrypt with the configured APIv3 key"))?;
        let resource: Value = serde_json::from_slice(&plain).unwrap_or_default();
        if resource["mchid"] != merchant.mch_id {
            return Err(invalid("it is for another merchant"));
        }
        Ok(resource)
    }

    async fn store_notice(
        &self,
        context: &Context,
        merchant: &MerchantRecord,
        resource: &Value,
    ) -> Result<()> {
        let text = |name: &str| resource[name].as_str().unwrap_or_default();
        let fen = |name: &str| resource["amount"][name].as_i64().unwrap_or_default();
        let mch_id = &merchant.mch_id;
        let (trade_no, refund_no) = (text("out_trade_no"), text("out_refund_no"));
        let (id, order_id, amount, members) = if !refund_no.is_empty() {
            // An abnormal refund can still succeed, which is a second event.
            let id = format!("refund/{mch_id}/{refund_no}/{}", text("refund_status"));
            let order_id = Order::refund_id(mch_id, refund_no, fen("refund"));
            (id, order_id, fen("refund"), results::refund(resource))
        } else if text("trade_state") == "SUCCESS" {
            let id = format!("payment/{mch_id}/{trade_no}");
            let order_id = Order::payment_id(mch_id, text("appid"), trade_no, fen("total"));
            (id, order_id, fen("total"), results::transaction(resource))
        } else {
            return Err(invalid("it reports neither a payment nor a refund"));
        };
        let (store, scope) = self.store(context);
        let order = store.get::<Order>(&scope, ORDERS, &order_id).await?;
        let order = order.map(|kept| kept.record).ok_or_else(|| {
            invalid(format!(
                "no order with its number, appid and amount was placed in this environment ({})",
                excerpt(&order_id)
            ))
        })?;
        let now_ms = self.clock.now_unix_ms();
        let notice = Notice {
            id,
            mch_id: mch_id.clone(),
            out_trade_no: trade_no.to_owned(),
            out_refund_no: refund_no.to_owned(),
            amount,
            event: results::event(&order.appid, mch_id, members).to_string(),
            function: order.function,
            received_at_ms: now_ms,
            attempts: 0,
            due_ms: Some(now_ms),
            last_error: String::new(),
        };
        store.insert(&scope, NOTICES, &notice).await?;
        Ok(())
    }
}
