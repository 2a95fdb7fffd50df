//! Daily totals of tokens, by model and by user. They are for operators; quotas have totals of their own.

use std::time::Duration;

use bson::{Document, doc};
use serde::Deserialize;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::clock::utc_date;
use yunbase_base::system_store::{Index, Layout, Scope, or_empty, raw, record};
use yunbase_docdb_core::op::FindOp;
use yunbase_server_proto::{AiUsage, GetAiUsageResponse};

use crate::Upstreams;

/// `{_id: "KIND/DAY/SUBJECT", at, requests, prompt, completion, total}`, where the kind is `model` or `user`.
const USAGE: &str = "_sys.ai_usage";
pub(crate) const DAYS_MAX: u32 = 90;
const DAY_S: u64 = 86_400;
const MODEL_ROWS_MAX: u64 = 1000;
const USER_ROWS_MAX: u64 = 20;

/// The tokens of one request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Tokens {
    pub(crate) prompt: u32,
    pub(crate) completion: u32,
}

impl Tokens {
    pub(crate) fn total(self) -> u64 {
        u64::from(self.prompt) + u64::from(self.completion)
    }
}

#[derive(Deserialize)]
struct Row {
    #[serde(rename = "_id")]
    id: String,
    requests: i64,
    prompt: i64,
    completion: i64,
}

pub(crate) fn layout(collection: &str) -> Layout {
    let expiry = Index::expiry("at", Duration::from_secs(u64::from(DAYS_MAX) * DAY_S));
    Layout { indexes: Vec::from_iter((collection == USAGE).then_some(expiry)), total: None }
}

impl Upstreams {
    fn day(&self, days_ago: u32) -> String {
        let now_s = (self.clock.now_unix_ms() / 1000).unsigned_abs();
        utc_date(now_s.saturating_sub(u64::from(days_ago) * DAY_S))
    }

    /// Adds a request to the total of today for the model or user `subject`.
    pub(crate) async fn count(
        &self,
        scope: &Scope,
        (kind, subject): (&str, &str),
        tokens: Tokens,
    ) -> Result<(), Failure> {
        let id = format!("{kind}/{}/{subject}", self.day(0));
        let (prompt, completion) = (i64::from(tokens.prompt), i64::from(tokens.completion));
        let mut amounts = doc! {
            "requests": 1_i64, "prompt": prompt, "completion": completion, "total": prompt + completion,
        };
        let (filter, update) = (doc! { "_id": &id }, doc! { "$inc": amounts.clone() });
        amounts.insert("_id", id);
        amounts.insert("at", bson::DateTime::from_millis(self.clock.now_unix_ms()));
        let add = || self.store.update::<Document>(scope, USAGE, &filter, &update);
        if or_empty(add().await)?.is_none() && !self.store.insert(scope, USAGE, &amounts).await? {
            add().await?;
        }
        Ok(())
    }

    pub(crate) async fn usage(&self, scope: &Scope, days: u32) -> Result<GetAiUsageResponse, Failure> {
        // `0` follows `/`, so it ends a range of ids.
        let models = doc! { "$gte": format!("model/{}", self.day(days - 1)), "$lt": "model0" };
        let today = format!("user/{}", self.day(0));
        let users = doc! { "$gte": &today, "$lt": format!("{today}0") };
        Ok(GetAiUsageResponse {
            models: self.rows(scope, models, "_id", MODEL_ROWS_MAX).await?,
            users: self.rows(scope, users, "total", USER_ROWS_MAX).await?,
        })
    }

    /// The `limit` rows among `ids` with the greatest `field`.
    async fn rows(&self, scope: &Scope, ids: Document, field: &str, limit: u64) -> Result<Vec<AiUsage>, Failure> {
        let find = FindOp {
            filter: raw(&doc! { "_id": ids })?,
            sort: raw(&doc! { field: -1 })?,
            limit: Some(limit),
            ..FindOp::default()
        };
        let (documents, _) = self.store.find(scope, USAGE, find, ReadLevel::Linearizable).await?;
        let rows = documents.iter().map(|document| {
            let row: Row = record(document)?;
            let mut parts = row.id.splitn(3, '/').skip(1).map(str::to_owned);
            Ok(AiUsage {
                day: parts.next().unwrap_or_default(),
                subject: parts.next().unwrap_or_default(),
                requests: row.requests,
                prompt_tokens: row.prompt,
                completion_tokens: row.completion,
            })
        });
        rows.collect()
    }
}
