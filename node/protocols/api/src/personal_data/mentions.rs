//! Counts the documents that name a person, but that an export omits and an erasure leaves.
//!
//! It searches the fields that linking treats as openids. Such a document may be another user's, or one that the app must keep,
//! so the owner decides about it.

use std::time::Duration;

use bson::{Bson, Document, doc};
use tokio::time::{Instant, timeout_at};
use yunbase_auth::owners::openid_fields;
use yunbase_base::call::{Failure, is_system};
use yunbase_base::ejson::to_relaxed;
use yunbase_base::state::Subject;
use yunbase_base::system_store::{Scope, SystemStore, raw};
use yunbase_cluster::personal_data::{Holding, Treatment};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_rules::owner::OWNER;
use yunbase_server_proto::UserMentions;

/// The time for all searches. These fields often have no index, and that must not keep an erasure from starting.
const SEARCH_TIME: Duration = Duration::from_secs(8);

/// An entry for each of the app's collections that has such documents, or could not be searched.
pub(super) async fn count(
    store: &SystemStore,
    scope: &Scope,
    subject: &Subject,
    holdings: &[Holding],
) -> Result<Vec<UserMentions>, Failure> {
    let (deadline, mut found) = (Instant::now() + SEARCH_TIME, Vec::new());
    for holding in holdings {
        if holding.is_dropped || is_system(&holding.name) {
            continue;
        }
        let fields = Box::pin(openid_fields(store, scope, &holding.name)).await?;
        let fields: Vec<String> = fields.into_iter().collect();
        let filter = filter(&fields, subject, holding.treatment);
        let op = Op::Count { collection: holding.name.clone(), filter: raw(&filter)? };
        let mut documents = None;
        if Instant::now() < deadline
            && let Ok(Ok(OpReply::Counted { count })) = timeout_at(deadline, store.run(scope, op)).await
        {
            documents = Some(count);
        }
        if documents != Some(0) {
            found.push(UserMentions {
                collection: holding.name.clone(),
                documents: documents.unwrap_or(0),
                is_counted: documents.is_some(),
                fields,
                filter: to_relaxed(Bson::Document(filter)).to_string(),
            });
        }
    }
    Ok(found)
}

/// The documents that have the person in one of `fields` once `treatment` has been applied to the person's own.
fn filter(fields: &[String], subject: &Subject, treatment: Treatment) -> Document {
    let conditions = fields.iter().map(|field| match field.as_str() {
        OWNER => doc! { OWNER: { "$in": &subject.owners, "$type": "array" } },
        field => subject.by_owner(field),
    });
    let mut filter = doc! { "$or": conditions.collect::<Vec<_>>() };
    if treatment != Treatment::Detach {
        let own = doc! { OWNER: { "$in": &subject.owners, "$not": { "$type": "array" } } };
        filter.insert("$nor", vec![own]);
    }
    filter
}
