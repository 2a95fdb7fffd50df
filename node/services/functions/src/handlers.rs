//! Finds the functions that handle events which only the node may write: sign-in codes, pushed messages and payment notices.
//!
//! The records belong to `yunbase-senders` and `yunbase-wechat`; this module only reads them.

mod shape;

use std::collections::{BTreeMap, BTreeSet};

use bson::{RawDocumentBuf, rawdoc};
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
pub(crate) const ORDERS: &str = "_sys.pay_orders";

fn matching(filter: RawDocumentBuf) -> FindOp {
    FindOp { filter, ..FindOp::default() }
}

impl Registry {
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
