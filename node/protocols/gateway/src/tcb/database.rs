//! The methods for documents, collections and indexes.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use yunbase_base::call::{Failure, Retry, is_system};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::op::{IndexField, IndexOptions, IndexSpec, Op, OpReply};
use yunbase_script::{Action, Statement};

use super::{Call, Refusal, refusal, wrong};
use crate::actions::unexpected_reply;
use crate::statements::{Outcome, Runner};

/// Documents of a query without a limit, and collections of a list.
const DEFAULT_LIMIT: u64 = 10;
const BUILD_POLL: Duration = Duration::from_millis(50);
/// How long `updateindex` waits for a build. A longer one continues after the response.
const BUILD_WAIT: Duration = Duration::from_secs(3);

impl Call<'_> {
    pub(super) fn statement(&self) -> Result<Statement, Refusal> {
        let (text, now_ms) = (self.text("query")?, self.state.clock.now_unix_ms());
        let parsed = yunbase_net::aside::aside(text.len(), || yunbase_script::parse(text, now_ms));
        parsed.map_err(|error| refusal(-605_101, format!("cannot parse the query: {error}")))
    }

    pub(super) async fn run_query(&self, method: &str) -> Result<Value, Refusal> {
        let statement = self.statement()?;
        let runner = Runner { state: self.state, context: self.context, default_limit: DEFAULT_LIMIT };
        let mut pager = Value::Null;
        match (method, &statement.action) {
            ("databasequery", Action::Get { skip, limit, .. }) => {
                pager = json!({ "Offset": skip, "Limit": runner.limit(*limit).map_err(wrong)? });
            }
            ("databaseaggregate", Action::Aggregate(_))
            | ("databasecount", Action::Count)
            | ("databaseadd", Action::Add(_))
            | ("databaseupdate", Action::Update(_) | Action::Set(_))
            | ("databasedelete", Action::Remove) => {}
            _ => {
                return Err(wrong(format!(
                    "the last call of the query does not belong to `{method}`; use the method for that call"
                )));
            }
        }
        let Outcome { documents, matched, changed, ids } = runner.run(statement).await?;
        Ok(match method {
            "databasequery" => {
                pager["Total"] = matched.into();
                json!({ "pager": pager, "data": documents })
            }
            "databaseaggregate" => json!({ "data": documents }),
            "databasecount" => json!({ "count": matched }),
            "databaseadd" => json!({ "id_list": ids }),
            "databasedelete" => json!({ "deleted": changed }),
            _ => match ids.first() {
                Some(id) => json!({ "matched": 0, "modified": 0, "id": id }),
                None => json!({ "matched": matched, "modified": changed, "id": "" }),
            },
        })
    }

    async fn described(&self, op: Op) -> Result<Vec<bson::RawDocumentBuf>, Failure> {
        match self.context.run(op).await? {
            OpReply::Described { documents } => Ok(documents),
            _ => Err(unexpected_reply()),
        }
    }

    pub(super) async fn change_collection(&self, method: &str) -> Result<Value, Refusal> {
        let collection = self.text("collection_name")?.to_owned();
        let op = match method {
            "databasecollectionadd" => Op::CreateCollection { collection },
            _ => Op::DropCollection { collection },
        };
        self.context.run(op).await?;
        Ok(json!({}))
    }

    pub(super) async fn collections(&self) -> Result<Value, Refusal> {
        let (offset, limit) = (self.number("offset", 0)?, self.number("limit", DEFAULT_LIMIT)?.min(1000));
        let mut all = self.described(Op::ListCollections).await?;
        all.retain(|one| one.get_str("name").is_ok_and(|name| !is_system(name)));
        let mut page = Vec::new();
        for one in all.iter().skip(offset as usize).take(limit as usize) {
            let collection = one.get_str("name").unwrap_or_default().to_owned();
            let (count, size) = (one.get_i64("count").unwrap_or(0), one.get_i64("size").unwrap_or(0));
            let indexes = self.described(Op::ListIndexes { collection: collection.clone() }).await?;
            page.push(json!({ "name": collection, "count": count, "size": size, "index_count": indexes.len(), "index_size": 0 }));
        }
        Ok(json!({ "collections": page, "pager": { "Offset": offset, "Limit": limit, "Total": all.len() } }))
    }

    fn list(&self, name: &str) -> Result<&[Value], Refusal> {
        match &self.members[name] {
            Value::Null => Ok(&[]),
            value => value.as_array().map(Vec::as_slice).ok_or_else(|| wrong(format!("`{name}` must be a list"))),
        }
    }

    /// Drops first, so that one request can replace an index.
    pub(super) async fn update_indexes(&self) -> Result<Value, Refusal> {
        let collection = || self.text("collection_name").map(str::to_owned);
        let new: Vec<_> = self.list("create_indexes")?.iter().map(index_of).collect::<Result<_, _>>()?;
        let old: Vec<_> = self.list("drop_indexes")?.iter().map(name_of).collect::<Result<_, _>>()?;
        let present = self.described(Op::ListIndexes { collection: collection()? }).await?;
        for name in old {
            // wechatpy names every new index among those to drop.
            let is_new = new.iter().any(|(index, _)| index.name == name);
            if !is_new || present.iter().any(|index| index.get_str("name").ok() == Some(&name)) {
                self.context.run(Op::DropIndex { collection: collection()?, name }).await?;
            }
        }
        for (index, options) in new.iter().cloned() {
            self.context.run(Op::CreateIndexWith { collection: collection()?, index, options }).await?;
        }
        let until = Instant::now() + BUILD_WAIT;
        loop {
            let mut indexes = self.described(Op::ListIndexes { collection: collection()? }).await?;
            indexes.retain(|one| new.iter().any(|(index, _)| one.get_str("name").ok() == Some(&index.name)));
            if let Some(why) = indexes.iter().find_map(|one| one.get_str("error").ok().filter(|why| !why.is_empty())) {
                let message = format!("an index could not be built: {why}; drop it and correct the documents");
                return Err(Failure::new(ErrorCode::DatabaseRequestFailed, message, Retry::Never).into());
            }
            if Instant::now() > until || indexes.iter().all(|one| one.get_str("state").ok() == Some("ready")) {
                return Ok(json!({}));
            }
            tokio::time::sleep(BUILD_POLL).await;
        }
    }
}

fn name_of(value: &Value) -> Result<String, Refusal> {
    value["name"].as_str().map(str::to_owned).ok_or_else(|| wrong("each index and each of its keys must have a `name`"))
}

fn index_of(value: &Value) -> Result<(IndexSpec, IndexOptions), Refusal> {
    let (mut fields, mut options) = (Vec::new(), IndexOptions::default());
    for (position, key) in (0..).zip(value["keys"].as_array().into_iter().flatten()) {
        let direction = key["direction"].to_string();
        match direction.trim_matches('"') {
            "1" | "-1" => {}
            "2dsphere" if options.geo.is_none() => options.geo = Some(position),
            _ => {
                return Err(wrong("the `direction` of a key must be 1, -1 or, for one key, 2dsphere"));
            }
        }
        fields.push(IndexField { path: name_of(key)?, descending: direction.contains('-') });
    }
    let unique = match value["unique"].to_string().trim_matches('"') {
        "true" => true,
        "false" | "null" => false,
        _ => return Err(wrong("`unique` must be true or false")),
    };
    Ok((IndexSpec { name: name_of(value)?, fields, unique }, options))
}
