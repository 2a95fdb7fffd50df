//! Finds the functions that handle events which only the node may write: sign-in codes, pushed messages and payment notices.
//!
//! The records belong to `yunbase-senders` and `yunbase-wechat`; this module only reads them.

mod shape;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bson::{RawDocumentBuf, rawdoc};
use moka::sync::Cache;
use serde::Deserialize;
use yunbase_base::call::Failure;
use yunbase_base::system_store::{Scope, record};
use yunbase_docdb_core::op::FindOp;

pub(crate) use self::shape::Shape;
use crate::registry::Registry;

const SENDERS: &str = "_sys.code_senders";
/// The ids of the records in [`SENDERS`].
const CODE_CHANNELS: [&str; 2] = ["email", "sms"];
const PUSH_APPS: &str = "_sys.wechat_push";
/// Has a record `callback/FUNCTION` for as long as any order names that function.
const ORDERS: &str = "_sys.pay_orders";

const RECENT_MAX: u64 = 10_000;

/// A cache of what was found out about functions or environments within `life`.
pub(crate) fn recent<V: Clone + Send + Sync + 'static>(life: Duration) -> Cache<String, V> {
    let builder = Cache::builder().max_capacity(RECENT_MAX);
    builder.time_to_live(life).build()
}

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

impl Handler {
    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::CodeSender => "code_sender",
            Self::Push => "push_handler",
            Self::Payment => "pay_callback",
        }
    }

    pub(crate) fn events(self) -> &'static str {
        match self {
            Self::CodeSender => "sign-in codes",
            Self::Push => "pushed messages",
            Self::Payment => "payment notices",
        }
    }
}

fn matching(filter: RawDocumentBuf) -> FindOp {
    FindOp { filter, ..FindOp::default() }
}

impl Registry {
    /// The roles that records give to `function`.
    pub(crate) async fn handlers_of(&self, scope: &Scope, function: &str) -> Result<Vec<Handler>, Failure> {
        let callback = matching(rawdoc! { "_id": format!("callback/{function}") });
        let is_callback = !self.documents(scope, ORDERS, callback).await?.is_empty();
        let is_sender = self.sends_codes(scope, function).await?;
        let is_routed = self.push_handlers(scope).await?.contains(function);
        let roles = [
            is_sender.then_some(Handler::CodeSender),
            is_routed.then_some(Handler::Push),
            is_callback.then_some(Handler::Payment),
        ];
        Ok(roles.into_iter().flatten().collect())
    }

    pub(crate) async fn sends_codes(&self, scope: &Scope, function: &str) -> Result<bool, Failure> {
        for channel in CODE_CHANNELS {
            if let Some(sender) = self.document(scope, SENDERS, channel).await?
                && sender.get_str("provider").is_ok_and(|one| one == "function")
                && sender.get_str("function").is_ok_and(|one| one == function)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The functions that push routes name.
    pub(crate) async fn push_handlers(&self, scope: &Scope) -> Result<BTreeSet<String>, Failure> {
        #[derive(Deserialize)]
        struct PushApp {
            routes: BTreeMap<String, String>,
        }

        let mut names = BTreeSet::new();
        for app in self.documents(scope, PUSH_APPS, FindOp::default()).await? {
            names.extend(record::<PushApp>(&app)?.routes.into_values());
        }
        Ok(names)
    }

    /// The functions that recent orders and refunds name.
    pub(crate) async fn callbacks(&self, scope: &Scope) -> Result<BTreeSet<String>, Failure> {
        let all = matching(rawdoc! { "_id": { "$gt": "callback/", "$lt": "callback0" } });
        let records = self.documents(scope, ORDERS, all).await?;
        let names = records.iter().filter_map(|one| one.get_str("_id").ok()?.strip_prefix("callback/"));
        Ok(names.map(str::to_owned).collect())
    }
}
