//! Replaces one openid with another in an environment's documents and files.
//!
//! It changes the fields that are known to hold an openid: those with a usual name, and those that the collection's rules
//! compare with `auth.openid`. Documents are found by reads and changed one by one, so no search delays other writes.

use std::collections::BTreeSet;

use bson::{Bson, Document, RawDocumentBuf, doc};
use futures::future::join_all;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::collections::FILES;
use yunbase_base::system_store::{or_empty, record};
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};
use yunbase_rules::access::{Permission, is_system};
use yunbase_rules::ast::{AuthField, Expr, Kind};
use yunbase_rules::owner::OWNER;
use yunbase_rules::{Action, Rules};

use crate::Auth;
use crate::error::{AuthError, AuthResult};
use crate::store::{Scope, raw, unexpected};

/// Where functions usually store `OPENID`.
const USUAL_FIELDS: [&str; 3] = [OWNER, "openid", "openId"];
/// Documents that are changed concurrently.
const PAGE_DOCUMENTS: u64 = 64;

impl Auth {
    /// Returns the number of documents whose change the database has refused, for example because of a unique index.
    pub(super) async fn move_documents(
        &self,
        scope: &Scope,
        from: &str,
        to: &str,
    ) -> AuthResult<u64> {
        let files = BTreeSet::from([OWNER.to_owned()]);
        let mut refused = self.move_in(scope, FILES, &files, (from, to)).await?;
        for described in self.described(scope, Op::ListCollections).await? {
            let collection = described.get_str("name").map_err(AuthError::internal)?;
            if !is_system(collection) {
                let fields = self.openid_fields(scope, collection).await?;
                refused += self.move_in(scope, collection, &fields, (from, to)).await?;
            }
        }
        Ok(refused)
    }

    /// Nothing if `op` names a collection that was dropped meanwhile.
    async fn described(&self, scope: &Scope, op: Op) -> AuthResult<Vec<RawDocumentBuf>> {
        match or_empty(self.store.run(scope, &scope.env, op).await.map(Some))? {
            Some(OpReply::Described { documents }) => Ok(documents),
            Some(other) => Err(unexpected(&other)),
            None => Ok(Vec::new()),
        }
    }

    async fn openid_fields(&self, scope: &Scope, collection: &str) -> AuthResult<BTreeSet<String>> {
        let mut fields = BTreeSet::from(USUAL_FIELDS.map(str::to_owned));
        let collection = collection.to_owned();
        for described in self.described(scope, Op::GetAccess { collection }).await? {
            let access = described.get_document("access");
            let Some(rules) = access.ok().and_then(|access| Rules::parse(access).ok()) else {
                continue;
            };
            for action in Action::ALL {
                if let Permission::When(rule) = rules.permission(action) {
                    add_compared_fields(&rule.root, &mut fields);
                }
            }
        }
        // It cannot change.
        fields.remove("_id");
        Ok(fields)
    }

    async fn move_in(
        &self,
        scope: &Scope,
        collection: &str,
        fields: &BTreeSet<String>,
        (from, to): (&str, &str),
    ) -> AuthResult<u64> {
        let mut conditions: Vec<Document> = fields.iter().map(|path| doc! { path: from }).collect();
        let filter = match conditions.len() {
            1 => conditions.remove(0),
            _ => doc! { "$or": conditions },
        };
        let (mut refused, mut after) = (0, Vec::new());
        loop {
            let find = Op::Find {
                collection: collection.to_owned(),
                find: FindOp {
                    filter: raw(&filter)?,
                    limit: Some(PAGE_DOCUMENTS),
                    after,
                    ..FindOp::default()
                },
            };
            let found = self.store.run(scope, &scope.env, find).await;
            let (documents, next) = match or_empty(found.map(Some))? {
                Some(OpReply::Found { documents, next }) => (documents, next),
                Some(other) => return Err(unexpected(&other)),
                None => return Ok(refused),
            };
            let mut changes = Vec::new();
            for document in &documents {
                if let Some(update) = replacement(&record(document)?, fields, (from, to))? {
                    let collection = collection.to_owned();
                    let op = Op::Update { collection, update };
                    changes.push(self.store.run(scope, &scope.env, op));
                }
            }
            for outcome in join_all(changes).await {
                match outcome {
                    Ok(_) => {}
                    // The message may quote the document.
                    Err(Failure {
                        code,
                        retry: Retry::Never,
                        ..
                    }) => {
                        tracing::warn!(env = scope.env, collection, from, to, %code, "failed to change the owner of a document; check the collection's unique indexes and schema");
                        refused += 1;
                    }
                    Err(failure) => return Err(failure.into()),
                }
            }
            if next.is_empty() {
                return Ok(refused);
            }
            after = next;
        }
    }
}

/// Adds the fields that `expr` compares with `auth.openid`, or with a list that has it.
fn add_compared_fields(expr: &Expr, fields: &mut BTreeSet<String>) {
    let mut operands = expr.children();
    if !matches!(expr.kind, Kind::Compare(..) | Kind::In(..)) {
        for operand in operands {
            add_compared_fields(operand, fields);
        }
        return;
    }
    for operand in expr.children() {
        if let Kind::List(items) = &operand.kind {
            operands.extend(items);
        }
    }
    let openid = Kind::Auth(Some(AuthField::Openid));
    if operands.iter().any(|operand| operand.kind == openid) {
        fields.extend(operands.iter().filter_map(|operand| match &operand.kind {
            Kind::Doc(path) => Some(path.clone()),
            Kind::Data(path) if !path.is_empty() => Some(path.join(".")),
            _ => None,
        }));
    }
}

/// The update that replaces `from` in the `fields` of `document` and in their elements, unless they have changed meanwhile.
fn replacement(
    document: &Document,
    fields: &BTreeSet<String>,
    (from, to): (&str, &str),
) -> AuthResult<Option<UpdateOp>> {
    let mut paths = Vec::new();
    for field in fields {
        match value_at(document, field) {
            Some(Bson::String(text)) if text == from => paths.push(field.clone()),
            Some(Bson::Array(items)) => {
                let places = (0..items.len()).filter(|at| items[*at].as_str() == Some(from));
                paths.extend(places.map(|at| format!("{field}.{at}")));
            }
            _ => {}
        }
    }
    let Some(id) = document.get("_id").filter(|_| !paths.is_empty()) else {
        return Ok(None);
    };
    let (mut filter, mut set) = (doc! { "_id": { "$eq": id.clone() } }, Document::new());
    for path in paths {
        filter.insert(path.clone(), from);
        set.insert(path, to);
    }
    Ok(Some(UpdateOp {
        filter: raw(&filter)?,
        update: raw(&doc! { "$set": set })?,
        ..UpdateOp::default()
    }))
}

fn value_at<'a>(document: &'a Document, path: &str) -> Option<&'a Bson> {
    match path.split_once('.') {
        Some((name, rest)) => value_at(document.get(name)?.as_document()?, rest),
        None => document.get(path),
    }
}
