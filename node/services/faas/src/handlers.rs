//! Finds out whether a function handles events that only the node may write: sign-in codes, pushed messages or payment notices.
//!
//! A client that calls such a function could forge the event, so it has the invoke rule of a triggered function. The settings
//! belong to `yunbase-senders` and `yunbase-wechat`; this module only reads them.

use std::collections::BTreeMap;
use std::time::Duration;

use bson::rawdoc;
use moka::sync::Cache;
use serde::Deserialize;
use yunbase_base::call::Failure;
use yunbase_base::system_store::{Scope, record};
use yunbase_docdb_core::op::FindOp;

use crate::calls::Parts;
use crate::record::VersionRecord;
use crate::registry::{Registry, worker_prefix};

const SENDERS: &str = "_sys.code_senders";
const PUSH_APPS: &str = "_sys.wechat_push";
/// Has a record `callback/FUNCTION` for as long as any order names that function.
const ORDERS: &str = "_sys.pay_orders";

const RECENT_MAX: u64 = 10_000;
/// Spares a busy function the reads, and delays a change no more than replication does.
const RECENT_LIFE: Duration = Duration::from_millis(50);

/// What the node calls a function with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handler {
    /// Sign-in codes to send.
    CodeSender,
    /// Messages that WeChat pushes.
    Push,
    /// Payment notices.
    Payment,
}

/// What `doctor` needs to know about a live function.
#[derive(Debug)]
pub struct Exposure {
    /// Its name.
    pub function: String,
    /// What the node calls it with, if anything.
    pub handler: Option<Handler>,
    /// Whether it has the invoke rule of triggered functions.
    pub is_triggered: bool,
    /// Whether its own code reads the caller's openid. It is `false` unless that was asked for.
    pub reads_openid: bool,
}

/// The recent results of [`Parts::is_triggered`], by [`worker_prefix`].
pub(crate) struct Recent(Cache<String, bool>);

impl Default for Recent {
    fn default() -> Self {
        let cache = Cache::builder().max_capacity(RECENT_MAX);
        Self(cache.time_to_live(RECENT_LIFE).build())
    }
}

async fn handler_of(
    registry: &Registry,
    scope: &Scope,
    function: &str,
) -> Result<Option<Handler>, Failure> {
    #[derive(Deserialize)]
    struct PushApp {
        routes: BTreeMap<String, String>,
    }

    let find = |collection, filter| {
        let find = FindOp {
            filter,
            ..FindOp::default()
        };
        registry.documents(scope, collection, find)
    };
    let sender = rawdoc! { "provider": "function", "function": function };
    if !find(SENDERS, sender).await?.is_empty() {
        return Ok(Some(Handler::CodeSender));
    }
    for app in find(PUSH_APPS, rawdoc! {}).await? {
        let routes = record::<PushApp>(&app)?.routes;
        if routes.values().any(|routed| routed == function) {
            return Ok(Some(Handler::Push));
        }
    }
    let callback = rawdoc! { "_id": format!("callback/{function}") };
    let is_callback = !find(ORDERS, callback).await?.is_empty();
    Ok(is_callback.then_some(Handler::Payment))
}

impl Parts {
    /// Whether `version` has the invoke rule of triggered functions.
    pub(crate) async fn is_triggered(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let key = worker_prefix(&scope.env, &version.function);
        if let Some(is_triggered) = self.triggered.0.get(&key) {
            return Ok(is_triggered);
        }
        let exposure = Box::pin(self.exposure(scope, version, false)).await?;
        self.triggered.0.insert(key, exposure.is_triggered);
        Ok(exposure.is_triggered)
    }

    pub(crate) async fn exposure(
        &self,
        scope: &Scope,
        version: &VersionRecord,
        with_openid: bool,
    ) -> Result<Exposure, Failure> {
        let mentions = || self.packages.mentions(&scope.env, version);
        let handler = handler_of(&self.registry, scope, &version.function).await?;
        let is_closed = match handler {
            // Many apps place an order and take its notice in one function. Closing it would stop their checkout.
            Some(Handler::Payment) => !mentions().await?.orders,
            other => other.is_some(),
        };
        Ok(Exposure {
            function: version.function.clone(),
            handler,
            is_triggered: is_closed || version.config.has_triggers(),
            reads_openid: with_openid && mentions().await?.openid,
        })
    }
}
