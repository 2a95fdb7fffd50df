//! Reading operations over one consistent view.

use std::sync::Arc;

use bson::{RawDocument, RawDocumentBuf, doc};

use crate::aggregate::{self, Request};
use crate::bulk;
use crate::catalog::{self, Catalog, Collection, Index, IndexState};
use crate::error::{Error, Result};
use crate::executor;
use crate::explain;
use crate::guard::{self, Guard, Joined, denied};
use crate::history;
use crate::index_options;
use crate::kv::View;
use crate::op::{FindOp, Op, OpReply};
use crate::planner;
use crate::query::{Budget, EMPTY_DOCUMENT, Query, parse_filter};
use crate::scan::Scan;
use crate::state::{Counters, load_tally};
use crate::statistics;
use crate::value::malformed;

/// One view with the catalog that belongs to it.
pub(crate) struct Snapshot<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) catalog: &'a Catalog,
    pub(crate) budget: &'a Budget<'a>,
    pub(crate) now_ms: i64,
}

impl<'a> Snapshot<'a> {
    /// Carries out a reading operation.
    pub(crate) fn read(&self, env: &str, op: &Op) -> Result<OpReply> {
        self.catalog.residences.check(env)?;
        match op {
            Op::Find { collection, find } => {
                let collection = self.catalog.require(env, collection)?;
                self.find(collection, &self.query(find)?)
            }
            Op::Count { collection, filter } => {
                let collection = self.catalog.require(env, collection)?;
                Ok(OpReply::Counted { count: self.count(collection, filter)? })
            }
            Op::ListCollections => self.describe(self.catalog.collections(env)),
            Op::DescribeCollections { collections } => {
                let named = collections.iter();
                self.describe(named.filter_map(|name| self.catalog.get(env, name)))
            }
            Op::ListIndexes { collection } => self.list_indexes(self.catalog.require(env, collection)?),
            Op::History { collection, request } => history::read(self, env, collection, request),
            Op::Rehearse(rehearsal) => bulk::rehearse(self, env, rehearsal),
            Op::Explain(op) => explain::explain(self, env, op),
            Op::Aggregate { collection, pipeline, seed } => {
                let request = Request {
                    env,
                    collection,
                    pipeline,
                    visible: RawDocument::from_bytes(EMPTY_DOCUMENT).map_err(Error::internal)?,
                    seed: *seed,
                    joined: None,
                };
                aggregate::aggregate(self, &request)
            }
            Op::GetAccess { collection } => access_reply(&self.catalog.require(env, collection)?.access()),
            Op::Guarded { op, guard } => self.guarded(env, op, guard, &[]),
            Op::GuardedJoin { op, guard, joined } => {
                if !matches!(**op, Op::Aggregate { .. }) {
                    return Err(Error::internal("only aggregations can join collections"));
                }
                for other in joined {
                    let collection = self.catalog.require(env, &other.collection)?;
                    guard::check_version(collection, other.access_version)?;
                }
                self.guarded(env, op, guard, joined)
            }
            Op::Positioned(op) => {
                if matches!(**op, Op::Positioned(_)) {
                    return Err(Error::internal("positioned reads cannot be nested"));
                }
                Ok(OpReply::Positioned {
                    reply: Box::new(self.read(env, op)?),
                    as_of: Counters::load(self.view)?.last_change,
                    now_ms: self.now_ms,
                })
            }
            _ => Err(Error::internal("a write operation reached the read path")),
        }
    }

    /// Carries out a find or count for somebody who may not see everything.
    fn guarded(&self, env: &str, op: &Op, guard: &Guard, joined: &[Joined]) -> Result<OpReply> {
        if let Op::Aggregate { collection, pipeline, seed } = op {
            guard.check_version(self.catalog.require(env, collection)?)?;
            let request =
                Request { env, collection, pipeline, visible: &guard.visible, seed: *seed, joined: Some(joined) };
            return aggregate::aggregate(self, &request);
        }
        let (name, filter) = match op {
            Op::Find { collection, find } => (collection, &find.filter),
            Op::Count { collection, filter } => (collection, filter),
            _ => {
                return Err(Error::internal("this read operation does not accept an access guard"));
            }
        };
        let collection = self.catalog.require(env, name)?;
        guard.check_version(collection)?;
        if let Some(forbidden) = guard.forbidden(filter) {
            let mut query = Query::by_filter(parse_filter(&forbidden, self.now_ms)?)?;
            query.limit = Some(1);
            if !executor::ids(&mut self.plan(collection, &query)?, &query)?.is_empty() {
                return Err(denied("reading a document that the query matches", name));
            }
        }
        match op {
            Op::Find { find, .. } => {
                let narrowed = FindOp { filter: guard.narrow(filter), ..find.clone() };
                let mut query = self.query(&narrowed)?;
                query.projection.use_own_filter(filter, self.now_ms)?;
                self.find(collection, &query)
            }
            _ => Ok(OpReply::Counted { count: self.count(collection, &guard.narrow(filter))? }),
        }
    }

    pub(crate) fn query(&self, find: &FindOp) -> Result<Query> {
        Query::parse(find, self.now_ms, self.budget.result_documents_max)
    }

    fn find(&self, collection: &Collection, query: &Query) -> Result<OpReply> {
        let found = executor::find(&mut self.plan(collection, query)?, query)?;
        Ok(OpReply::Found { documents: found.documents, next: found.next })
    }

    fn count(&self, collection: &Collection, filter: &RawDocument) -> Result<u64> {
        if filter.is_empty() {
            return Ok(load_tally(self.view, collection.id)?.documents);
        }
        let query = Query::counting(parse_filter(filter, self.now_ms)?)?;
        self.plan(collection, &query)?.count(&query)
    }

    /// The scan of the best plan for a query.
    pub(crate) fn plan<'s>(&'s self, collection: &'s Collection, query: &Query) -> Result<Scan<'s>> {
        planner::choose(self, collection, query)
    }

    fn describe<'c>(&self, collections: impl Iterator<Item = &'c Arc<Collection>>) -> Result<OpReply> {
        let documents =
            collections.map(|collection| raw(&statistics::describe(self.view, collection)?)).collect::<Result<_>>()?;
        Ok(OpReply::Described { documents })
    }

    fn list_indexes(&self, collection: &Collection) -> Result<OpReply> {
        let documents = load_tally(self.view, collection.id)?.documents;
        let documents = collection
            .listed_indexes()
            .map(|index| raw(&statistics::describe_index(self.view, index, documents)?.0))
            .collect::<Result<_>>()?;
        Ok(OpReply::Described { documents })
    }
}

/// The definition of an index, and how its build stands.
pub(crate) fn index_document(index: &Index) -> bson::Document {
    let fields: Vec<_> = index
        .spec
        .fields
        .iter()
        .enumerate()
        .map(|(at, field)| match index.geo_field() == Some(at) {
            true => doc! { "path": &field.path, "direction": "2dsphere" },
            false => {
                doc! { "path": &field.path, "direction": if field.descending { -1 } else { 1 } }
            }
        })
        .collect();
    let (state, error) = match &index.state {
        IndexState::Building { .. } => ("building", None),
        IndexState::Ready => ("ready", None),
        IndexState::Failed { reason } => ("failed", Some(reason.to_string())),
    };
    let mut document = doc! {
        "name": &index.spec.name,
        "fields": fields,
        "unique": index.spec.unique,
        "multikey": index.is_multikey(),
        "state": state,
    };
    index_options::describe(&index.options, &mut document);
    if let Some(error) = error {
        document.insert("error", error);
    }
    document
}

/// A collection's access as `GetAccess` answers it.
fn access_reply(access: &catalog::Access) -> Result<OpReply> {
    let document: bson::Document = access.document.as_ref().try_into().map_err(malformed)?;
    Ok(OpReply::Described { documents: vec![raw(&doc! { "version": access.version as i64, "access": document })?] })
}

/// A decoded document as raw bytes.
pub(crate) fn raw(document: &bson::Document) -> Result<RawDocumentBuf> {
    RawDocumentBuf::try_from(document).map_err(Error::internal)
}
