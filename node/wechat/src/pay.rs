//! `cloudPay`: orders and refunds through WeChat Pay API v3, with the merchant's own credentials.
//!
//! An order is stored before it is placed, so that its notice always finds it. As in API v2, a request that is malformed
//! or refused yields a result with `FAIL`. Only missing configuration and unknown outcomes are errors.

mod arguments;
mod client;
pub(crate) mod delivery;
mod keys;
mod merchants;
pub(crate) mod notices;
mod results;
mod undelivered;

use serde_json::{Value, json};

use self::arguments::Arguments;
use self::client::Client;
use crate::error::{Error, Result, excerpt};
use crate::records::{ORDERS, Order};
use crate::wire::{self, PayOptions};
use crate::{Context, Wechat};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    UnifiedOrder,
    QueryOrder,
    CloseOrder,
    Refund,
    QueryRefund,
}

impl Method {
    fn parse(name: &str) -> Result<Self> {
        match name {
            "unifiedOrder" => Ok(Self::UnifiedOrder),
            "queryOrder" => Ok(Self::QueryOrder),
            "closeOrder" => Ok(Self::CloseOrder),
            "refund" => Ok(Self::Refund),
            "queryRefund" => Ok(Self::QueryRefund),
            _ => Err(Error::UnknownMethod(format!(
                "`cloudPay.{}` is not supported; the methods are unifiedOrder, queryOrder, closeOrder, refund and queryRefund",
                excerpt(name)
            ))),
        }
    }
}

/// The members of a result, or WeChat Pay's refusal.
type Outcome = Result<client::Reply>;

impl Wechat {
    /// Carries out the action `wx.wxPayApi`, and returns its result.
    pub(crate) async fn pay(
        &self,
        context: &Context,
        name: &str,
        options: &[u8],
        request: &[u8],
    ) -> Result<Value> {
        let method = Method::parse(name)?;
        match self.call_pay(context, method, options, request).await {
            Err(Error::Argument(message)) => Ok(results::malformed(&message)),
            outcome => outcome,
        }
    }

    async fn call_pay(
        &self,
        context: &Context,
        method: Method,
        options: &[u8],
        request: &[u8],
    ) -> Result<Value> {
        let arguments = Arguments::parse(request)?;
        let PayOptions { appid } = wire::decode("apiOptions", options)?;
        let appid = match appid.is_empty() {
            true => arguments.text("sub_appid")?.unwrap_or_default(),
            false => appid,
        };
        let app = self.app(context, &appid).await?;
        let mch_id = arguments.text("sub_mch_id")?;
        let merchant = self.merchant(context, mch_id.as_deref()).await?;
        let client = Client::new(self, context, app, merchant)?;
        let reply = match method {
            Method::UnifiedOrder => self.place_order(context, &client, &arguments).await,
            Method::QueryOrder => query_order(&client, &arguments).await,
            Method::CloseOrder => close_order(&client, &arguments).await,
            Method::Refund => self.refund(context, &client, &arguments).await,
            Method::QueryRefund => query_refund(&client, &arguments).await,
        };
        let (appid, mch_id) = (&client.app.appid, &client.merchant.mch_id);
        let missing = match method {
            Method::QueryRefund => "REFUNDNOTEXIST",
            _ => "ORDERNOTEXIST",
        };
        Ok(match reply? {
            Ok(members) => results::success(appid, mch_id, members),
            Err(refusal) => results::refused(appid, mch_id, &refusal, missing),
        })
    }

    async fn place_order(
        &self,
        context: &Context,
        client: &Client<'_>,
        arguments: &Arguments,
    ) -> Outcome {
        let (appid, mch_id) = (&client.app.appid, &client.merchant.mch_id);
        let notify_url = self.require_notify_url(context)?;
        let body = arguments.order(appid, mch_id, context.openid(), &notify_url)?;
        let (number, fen) = (arguments.name("out_trade_no")?, arguments.fen("total_fee")?);
        let id = Order::payment_id(mch_id, appid, &number, fen);
        self.expect_notice(context, id, appid, arguments).await?;
        let reply = match client.post("/v3/pay/transactions/jsapi", &body).await? {
            Ok(reply) => reply,
            refused => return Ok(refused),
        };
        let prepay_id = reply["prepay_id"].as_str().ok_or_else(|| {
            Error::Unavailable("the response from WeChat Pay has no prepay_id".to_owned())
        })?;
        let payment = client.payment(prepay_id)?;
        let members = json!({ "trade_type": "JSAPI", "prepay_id": prepay_id, "payment": payment });
        Ok(Ok(members))
    }

    async fn refund(
        &self,
        context: &Context,
        client: &Client<'_>,
        arguments: &Arguments,
    ) -> Outcome {
        let function = arguments.text("function_name")?;
        let notify_url = function.map(|_| self.require_notify_url(context));
        let notify_url = notify_url.transpose()?;
        let body = arguments.refund(notify_url.as_deref())?;
        if notify_url.is_some() {
            let (number, fen) = (
                arguments.name("out_refund_no")?,
                arguments.fen("refund_fee")?,
            );
            let id = Order::refund_id(&client.merchant.mch_id, &number, fen);
            (self.expect_notice(context, id, &client.app.appid, arguments)).await?;
        }
        let reply = client.post("/v3/refund/domestic/refunds", &body).await?;
        Ok(reply.map(|refund| results::refund(&refund)))
    }

    /// Stores which function receives the notice about the order `id`.
    async fn expect_notice(
        &self,
        context: &Context,
        id: String,
        appid: &str,
        arguments: &Arguments,
    ) -> Result<()> {
        let env = &context.env;
        // A key for one environment must not cause calls in another.
        if let Some(named) = arguments.text("env_id")?
            && named != *env
            && self.keys.resolve_alias(&named, Some(env)).as_ref() != Some(env)
        {
            let named = excerpt(&named);
            return Err(Error::NotConfigured(format!(
                "`envId` is `{named}`, but notices can be delivered only in the caller's environment `{env}`; change it, or run `yunbase env alias add {named} --env {env}`"
            )));
        }
        let order = Order {
            id,
            appid: appid.to_owned(),
            function: arguments.name("function_name")?,
            placed_at: bson::DateTime::from_millis(self.clock.now_unix_ms()),
        };
        self.put(context, ORDERS, &order.id, &order).await
    }

    fn require_notify_url(&self, context: &Context) -> Result<String> {
        self.notify_url(&context.env).ok_or_else(|| {
            let message = "WeChat Pay needs an address for its notices; set `public_url` in the configuration of every node";
            Error::NotConfigured(message.to_owned())
        })
    }
}

async fn query_order(client: &Client<'_>, arguments: &Arguments) -> Outcome {
    let key = arguments.order_key()?;
    let by = match key {
        "transaction_id" => "id",
        _ => "out-trade-no",
    };
    let (number, mch_id) = (arguments.segment(key)?, &client.merchant.mch_id);
    let target = format!("/v3/pay/transactions/{by}/{number}?mchid={mch_id}");
    let reply = client.get(&target).await?;
    Ok(reply.map(|order| results::transaction(&order)))
}

async fn close_order(client: &Client<'_>, arguments: &Arguments) -> Outcome {
    let number = arguments.segment("out_trade_no")?;
    let target = format!("/v3/pay/transactions/out-trade-no/{number}/close");
    let body = json!({ "mchid": client.merchant.mch_id });
    Ok(client.post(&target, &body).await?.map(|_| json!({})))
}

async fn query_refund(client: &Client<'_>, arguments: &Arguments) -> Outcome {
    if arguments.text("out_refund_no")?.is_none() {
        let message = "`outRefundNo` is required: API v3 finds a refund by no other number";
        return Err(Error::Argument(message.to_owned()));
    }
    let number = arguments.segment("out_refund_no")?;
    let target = format!("/v3/refund/domestic/refunds/{number}");
    let reply = client.get(&target).await?;
    Ok(reply.map(|refund| results::refund_list(&refund)))
}

#[cfg(test)]
mod tests;
