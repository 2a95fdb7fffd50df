//! Stores a verified message, starts its first delivery, and finds the result that WeChat is answered with.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::sync::OwnedSemaphorePermit;

use super::acceptance::{is_accepted, is_virtual_payment, needs_route};
use super::apps::PushApp;
use super::{Message, text};
use crate::error::{Error, Result, excerpt};
use crate::records::{ABANDONED_MS, NOTICES, Notice, PUSH_APPS, PUSH_ID_PREFIX};
use crate::{Context, Wechat};

/// The part of WeChat's time limit that is left for the response to travel.
const RESPONSE_TIME: Duration = Duration::from_millis(500);
/// When the leader takes over the first delivery, in case this node has failed.
const TAKEOVER_MS: i64 = 10_000;
/// How often a repetition looks for the outcome of a first delivery that is in progress.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The same for all repetitions of a message. Events have no id, and several may share their sender and their second.
fn notice_id(appid: &str, message: &Message) -> String {
    if let Some(id) = message.get("MsgId") {
        return format!("{PUSH_ID_PREFIX}{appid}/{}", excerpt(id.to_string().trim_matches('"')));
    }
    let mut lasting = message.clone();
    // Counts the repetitions of a virtual payment's event.
    lasting.shift_remove("RetryTimes");
    let digest = blake3::hash(Value::from(lasting).to_string().as_bytes()).to_hex();
    format!("{PUSH_ID_PREFIX}{appid}/{}", &digest[..32])
}

/// When the event of `message` had happened at the latest. WeChat gives whole seconds, and may push a message hours later.
fn earliest_ms(message: &Message, now_ms: i64) -> i64 {
    let paid = message.get("WeChatPayInfo").and_then(|info| info.get("PaidTime"));
    let times = [message.get("CreateTime"), paid].into_iter().flatten();
    let seconds = times.filter_map(|time| time.as_i64().or_else(|| time.as_str()?.parse().ok()));
    seconds.filter(|s| *s > 0).map(|s| s.saturating_mul(1000).saturating_add(999)).fold(now_ms, i64::min)
}

impl Wechat {
    /// Returns the function's result, or null if there is none in time. Fails if WeChat must repeat the message.
    pub(crate) async fn deliver_push(
        self: &Arc<Self>,
        context: &Context,
        app: &PushApp,
        message: &Message,
        permit: OwnedSemaphorePermit,
    ) -> Result<Value> {
        let kind = text(message, "Event").or_else(|| text(message, "MsgType")).unwrap_or_default();
        let route = app.route_for(kind);
        if route.is_none() {
            let (env, appid) = (&context.env, &app.appid);
            if !needs_route(kind) {
                let kind = excerpt(kind);
                tracing::info!(env, appid, kind, "dropped a message without a route");
                return Ok(Value::Null);
            }
            let kind = excerpt(kind);
            tracing::warn!(env, appid, kind, "a message is waiting for a route");
        }
        let mut event = message.clone();
        // The function's identity is read from this member.
        let sender = json!({ "appId": app.appid, "openId": text(message, "FromUserName") });
        event.insert("userInfo".to_owned(), sender);
        let now_ms = self.clock.now_unix_ms();
        let notice = Notice {
            id: notice_id(&app.appid, message),
            mch_id: String::new(),
            out_trade_no: excerpt(kind),
            out_refund_no: String::new(),
            amount: 0,
            function: route.unwrap_or_default().to_owned(),
            event: Value::from(event).to_string(),
            received_at_ms: now_ms,
            attempts: 0,
            due_ms: Some(now_ms + TAKEOVER_MS),
            finished_at: None,
            last_error: String::new(),
            ignores_refunds: false,
            ignores_loss: false,
            ignores_unlinks: false,
            postponed_at_ms: None,
            answer: None,
            undone_finish: None,
            restores: None,
            may_have_writes: false,
            traced_from_ms: Some(self.clock.now_unix_ms()),
            later_order: None,
            is_interrupted: false,
            redelivered_at_ms: None,
            ordered_at_ms: Some(earliest_ms(message, now_ms)),
        };
        let result = if !self.collection(context, NOTICES).insert(&notice).await? {
            self.stored_result(context, &notice).await?
        } else if self.is_paused(&context.env) {
            None
        } else {
            self.first_result(context, notice, permit).await
        };
        match result {
            None if is_virtual_payment(kind) => Err(Error::Unavailable(format!(
                "no function has accepted `{}` yet; `yunbase wechat notices` shows the reason",
                excerpt(kind)
            ))),
            result => Ok(result.unwrap_or_default()),
        }
    }

    /// `None` unless the result comes in time, and is an acceptance or a refusal that WeChat understands.
    async fn first_result(
        self: &Arc<Self>,
        context: &Context,
        notice: Notice,
        permit: OwnedSemaphorePermit,
    ) -> Option<Value> {
        let (wechat, env) = (self.clone(), context.env.clone());
        let attempt = tokio::spawn(async move {
            let _permit = permit;
            let result = wechat.attempt(&env, &notice).await.ok()??;
            (is_accepted(&notice.out_trade_no, &result) || result["ErrCode"].is_i64()).then_some(result)
        });
        let deadline = context.deadline - RESPONSE_TIME;
        let ended = tokio::time::timeout_at(deadline.into(), attempt).await;
        ended.ok()?.ok()?
    }

    /// The answer to an earlier copy of `notice`; `None` if that is undelivered.
    async fn stored_result(&self, context: &Context, notice: &Notice) -> Result<Option<Value>> {
        let notices = self.collection(context, NOTICES);
        let may_wait = is_virtual_payment(&notice.out_trade_no) && !self.is_paused(&context.env);
        while let Some(stored) = notices.get::<Notice>(&notice.id).await? {
            if stored.finished_at.is_some() {
                let answer = stored.answer.unwrap_or_default();
                return Ok(Some(serde_json::from_str(&answer).unwrap_or_default()));
            }
            let has_time = Instant::now() + POLL_INTERVAL + RESPONSE_TIME < context.deadline;
            if stored.attempts > 0 || stored.due_ms == Some(ABANDONED_MS) || !may_wait || !has_time {
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    /// The function that the present routes give to a message that arrived without one.
    pub(crate) async fn late_route(&self, context: &Context, notice: &Notice) -> Result<Option<String>> {
        let appid = notice.id.split('/').nth(1).unwrap_or_default();
        let app: Option<PushApp> = self.collection(context, PUSH_APPS).get(appid).await?;
        let route = app.as_ref().and_then(|app| app.route_for(&notice.out_trade_no));
        Ok(route.map(str::to_owned))
    }
}
