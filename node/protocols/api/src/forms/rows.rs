//! Reads and changes documents through a form. Only `_id` and the form's fields are ever returned, searched or compared.

use std::time::Instant;

use bson::{Bson, Document, RawDocumentBuf, doc};
use bytes::Bytes;
use tonic::Status;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Call, Caller, Failure, ReadLevel};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::document_id;
use yunbase_base::system_store::{raw, unexpected};
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};
use yunbase_docdb_core::value::check_document;
use yunbase_net::status::status_of;
use yunbase_proto as proto;

use super::definition::{Field, Form, Kind};
use super::{FormService, failed};

const PAGE_DEFAULT: u32 = 50;
const PAGE_MAX: u32 = 100;
const SEARCH_CHARS_MAX: usize = 100;

/// A form, opened by a caller who may use it.
pub(super) struct Rows<'a> {
    pub(super) service: &'a FormService,
    pub(super) form: Form,
    pub(super) origin: Origin,
    pub(super) caller: Caller,
    /// Whether the caller may read the environment's files without the form.
    pub(super) reads_all_files: bool,
}

fn encode(document: &Document) -> Result<RawDocumentBuf, Status> {
    raw(document).map_err(failed)
}

fn decode(name: &str, bytes: &[u8]) -> Result<Document, Status> {
    if bytes.is_empty() {
        return Ok(Document::new());
    }
    let malformed = |why: &dyn std::fmt::Display| {
        Status::invalid_argument(format!("`{name}` is not a valid document: {why}"))
    };
    let document = bson::RawDocument::from_bytes(bytes).map_err(|error| malformed(&error))?;
    // Bounds the depth, because the conversion recurses.
    check_document(document).map_err(|error| malformed(&error.message))?;
    Document::try_from(document).map_err(|error| malformed(&error))
}

/// The filter for one row. `$eq` keeps a value from being read as an operator or a pattern.
fn by_id(row: &Document) -> Result<Document, Status> {
    let id = row.get("_id").ok_or_else(|| {
        Status::invalid_argument("the row has no `_id`; send it as it was listed")
    })?;
    Ok(doc! { "_id": { "$eq": id } })
}

fn gone() -> Status {
    Status::not_found("the row no longer exists; reload the list")
}

impl Rows<'_> {
    async fn run(&self, op: Op) -> Result<OpReply, Status> {
        let call = Call {
            caller: self.caller.clone(),
            env: self.form.env.clone(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + self.service.timeout,
            request_id: self.origin.request_id.clone(),
        };
        self.service
            .execute
            .execute(call)
            .await
            .map_err(|failure| self.refusal(failure))
    }

    /// A document's errors can quote any of its values, so only those about a field of the form are passed on.
    fn refusal(&self, failure: Failure) -> Status {
        let is_shown = |field: &Field| {
            failure
                .message
                .starts_with(&format!("field '{}' ", field.name))
        };
        match failure.known_code() {
            Some(ErrorCode::DatabaseDuplicateWrite) => Status::already_exists(
                "another row already has a value that must be unique; enter a different one",
            ),
            Some(ErrorCode::DatabaseRequestFailed)
                if failure.message.contains("according to the schema") =>
            {
                match self.form.fields.iter().any(is_shown) {
                    true => Status::invalid_argument(failure.message),
                    false => Status::failed_precondition(
                        "the row violates the collection's schema outside this form's fields; ask a developer to correct it",
                    ),
                }
            }
            _ => status_of(failure, &self.origin.request_id),
        }
    }

    fn collection(&self) -> String {
        self.form.collection.clone()
    }

    async fn count(&self, filter: &Document) -> Result<u64, Status> {
        match self
            .run(Op::Count {
                collection: self.collection(),
                filter: encode(filter)?,
            })
            .await?
        {
            OpReply::Counted { count } => Ok(count),
            _ => Err(failed(unexpected())),
        }
    }

    pub(super) async fn check_collection(&self) -> Result<(), Status> {
        self.run(Op::ListIndexes {
            collection: self.collection(),
        })
        .await
        .map(drop)
    }

    async fn find(
        &self,
        filter: &Document,
        skip: u64,
        limit: u32,
    ) -> Result<Vec<RawDocumentBuf>, Status> {
        let projection = self
            .form
            .fields
            .iter()
            .map(|field| (field.name.clone(), Bson::Int32(1)));
        let find = FindOp {
            filter: encode(filter)?,
            projection: encode(&projection.collect())?,
            sort: encode(&doc! { "_id": -1 })?,
            skip,
            limit: Some(limit.into()),
            ..FindOp::default()
        };
        match self
            .run(Op::Find {
                collection: self.collection(),
                find,
            })
            .await?
        {
            OpReply::Found { documents, .. } => Ok(documents),
            _ => Err(failed(unexpected())),
        }
    }

    /// The stored form of `row`.
    pub(super) async fn stored(&self, row: &[u8]) -> Result<RawDocumentBuf, Status> {
        self.find(&by_id(&decode("row", row)?)?, 0, 1)
            .await?
            .pop()
            .ok_or_else(gone)
    }

    pub(super) async fn list(
        &self,
        request: &proto::ListFormRowsRequest,
    ) -> Result<proto::ListFormRowsResponse, Status> {
        let limit = match request.limit {
            0 => PAGE_DEFAULT,
            limit @ ..=PAGE_MAX => limit,
            limit => {
                return Err(Status::invalid_argument(format!(
                    "the limit is {limit}; a page has at most {PAGE_MAX} rows"
                )));
            }
        };
        let filter = self.search(request.search.trim())?;
        let (rows, total) = tokio::try_join!(
            self.find(&filter, request.offset, limit),
            self.count(&filter)
        )?;
        let rows = rows
            .into_iter()
            .map(|row| row.into_bytes().into())
            .collect();
        Ok(proto::ListFormRowsResponse { rows, total })
    }

    fn search(&self, text: &str) -> Result<Document, Status> {
        if text.is_empty() {
            return Ok(Document::new());
        }
        if text.chars().count() > SEARCH_CHARS_MAX || text.contains(char::is_control) {
            return Err(Status::invalid_argument(format!(
                "a search must be one line of at most {SEARCH_CHARS_MAX} characters"
            )));
        }
        let pattern = regex_syntax::escape(text);
        let texts = self
            .form
            .fields
            .iter()
            .filter(|field| matches!(field.kind, Kind::Text | Kind::LongText | Kind::Choice));
        let any: Vec<Document> = texts
            .map(|field| doc! { &field.name: { "$regex": &pattern, "$options": "i" } })
            .collect();
        if any.is_empty() {
            return Err(Status::invalid_argument(
                "the form has no text field to search",
            ));
        }
        Ok(doc! { "$or": any })
    }

    /// Returns the row as it is stored afterwards.
    pub(super) async fn save(&self, request: &proto::SaveFormRowRequest) -> Result<Bytes, Status> {
        let (previous, mut values) = (
            decode("previous", &request.previous)?,
            decode("values", &request.values)?,
        );
        let is_new = previous.is_empty();
        if is_new && !self.form.can_add {
            return Err(Status::permission_denied(
                "this form cannot add rows; ask a developer to allow it",
            ));
        }
        let pictured: Vec<&str> = request
            .images
            .iter()
            .map(|image| image.field.as_str())
            .collect();
        self.form
            .check_values(&values, &pictured, is_new)
            .map_err(Status::invalid_argument)?;
        let row = if is_new {
            doc! { "_id": document_id(now_ms()) }
        } else {
            previous
        };
        let filter = by_id(&row)?;
        let files = self.store_images(&request.images).await?;
        values.extend(
            pictured
                .iter()
                .zip(&files)
                .map(|(name, file)| ((*name).to_owned(), Bson::String(file.to_string()))),
        );
        let (action, written) = match is_new {
            true => ("form.add_row", self.insert(&row, &values).await),
            false => ("form.change_row", self.update(&row, &values).await),
        };
        if let Err(status) = written {
            // After a timeout, the row may refer to them.
            if status.code() != tonic::Code::Unavailable {
                self.discard_images(&files).await;
            }
            return Err(status);
        }
        let names: Vec<&str> = values.keys().map(String::as_str).collect();
        self.audit(action, &row, names.join(", ")).await;
        Ok(self
            .find(&filter, 0, 1)
            .await?
            .pop()
            .ok_or_else(gone)?
            .into_bytes()
            .into())
    }

    async fn insert(&self, row: &Document, values: &Document) -> Result<(), Status> {
        let mut document = row.clone();
        document.extend(
            values
                .clone()
                .into_iter()
                .filter(|(_, value)| *value != Bson::Null),
        );
        self.run(Op::Insert {
            collection: self.collection(),
            documents: vec![encode(&document)?],
        })
        .await
        .map(drop)
    }

    /// Changes the given fields only, and only if nobody else has changed them.
    async fn update(&self, previous: &Document, values: &Document) -> Result<(), Status> {
        let (mut filter, mut set, mut unset) = (by_id(previous)?, Document::new(), Document::new());
        for (name, value) in values {
            filter.insert(
                name,
                doc! { "$eq": previous.get(name).unwrap_or(&Bson::Null) },
            );
            match value {
                Bson::Null => unset.insert(name, 1),
                value => set.insert(name, value),
            };
        }
        let operators = [("$set", set), ("$unset", unset)]
            .into_iter()
            .filter(|(_, fields)| !fields.is_empty());
        let update: Document = operators
            .map(|(name, fields)| (name.to_owned(), fields.into()))
            .collect();
        if update.is_empty() {
            return Err(Status::invalid_argument("the request changes no field"));
        }
        let update = UpdateOp {
            filter: encode(&filter)?,
            update: encode(&update)?,
            ..UpdateOp::default()
        };
        match self
            .run(Op::Update {
                collection: self.collection(),
                update,
            })
            .await?
        {
            OpReply::Updated { matched: 1.., .. } => Ok(()),
            _ if self.count(&by_id(previous)?).await? == 0 => Err(gone()),
            _ => Err(Status::aborted(
                "someone else has changed these fields since you opened the row; reload it and repeat your change",
            )),
        }
    }

    pub(super) async fn remove(&self, row: &[u8]) -> Result<(), Status> {
        if !self.form.can_remove {
            return Err(Status::permission_denied(
                "this form cannot remove rows; ask a developer to allow it",
            ));
        }
        let row = decode("row", row)?;
        let op = Op::Remove {
            collection: self.collection(),
            filter: encode(&by_id(&row)?)?,
            multi: false,
        };
        let OpReply::Removed { removed: 1.. } = self.run(op).await? else {
            return Err(gone());
        };
        self.audit("form.remove_row", &row, String::new()).await;
        Ok(())
    }

    async fn audit(&self, action: &'static str, row: &Document, detail: String) {
        let id = match row.get("_id") {
            Some(Bson::String(id)) => id.clone(),
            other => other.map(Bson::to_string).unwrap_or_default(),
        };
        let act = Act::new(action, format!("{}/{id}", self.form.collection)).with(detail);
        self.service
            .authenticator
            .audit(&self.form.env, &self.origin, act, None)
            .await;
    }
}
