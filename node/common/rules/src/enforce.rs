//! The single point where rules are applied to requests. It converts an end user's operation into a guarded operation
//! that the database checks against the rules, or rejects it.
//!
//! The result carries the version of the rules that it was built from, and the database rejects it if that version is
//! no longer current. Operations that are not listed here are denied to end users.

mod evaluate;
pub mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bson::{Bson, Document, RawBsonRef, RawDocument, RawDocumentBuf};
use futures::future::BoxFuture;
use yunbase_base::call::{EndUser, Failure, malformed};
use yunbase_docdb_core::ErrorKind;
use yunbase_docdb_core::filter::{Filter, FilterContext};
use yunbase_docdb_core::op::{FindOp, Op, UpdateOp};
use yunbase_docdb_core::update::{Update, UpdateContext, replace};
use yunbase_docdb_core::value::check_document;
use yunbase_docdb_core::{Guard, Joined};

use crate::access::{AFTER_UPDATE, Action, Permission, Rules, is_system};
use crate::ast::Expression;
use crate::condition::Condition;
use crate::fold::{Changes, Data, Fetched};
use crate::implies::Facts;
use crate::owner::{OWNER, check_update_for, fill_in, owned};
use crate::pipeline;
use crate::refusal::{DENIED, denied, denied_by_rules, never_allowed};

/// Reads documents for `get()` in rules: in the same environment, linearizably, with the node's own rights.
pub trait Documents: Send + Sync {
    /// The document with this `_id`, if there is one.
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>>;
}

/// Also knows the rules of other collections.
pub trait Collections: Documents {
    /// The rules of a collection and the version of the access document that they are from.
    fn rules<'a>(&'a self, collection: &'a str) -> BoxFuture<'a, Result<(u64, Arc<Rules>), Failure>>;
}

/// A collection's rules, and what the database calls them.
#[derive(Clone, Copy)]
pub struct InForce<'a> {
    /// The rules.
    pub rules: &'a Rules,
    /// The version of the access document that they are from.
    pub version: u64,
}

/// Who asks and when.
#[derive(Clone, Copy)]
pub struct Principal<'a> {
    /// The end user.
    pub user: &'a EndUser,
    /// Milliseconds since 1970: `now` in rules.
    pub now_ms: i64,
}

/// What an operation of an end user is about: the action that decides about it, and its collection. Refuses
/// operations that are not for end users, without looking at rules.
pub fn subject_of(op: &Op) -> Result<(Action, &str), Failure> {
    let (action, collection) = match op {
        Op::Find { collection, .. } | Op::Count { collection, .. } | Op::Aggregate { collection, .. } => {
            (Action::Read, collection)
        }
        Op::Insert { collection, .. } => (Action::Create, collection),
        Op::Update { collection, .. } => (Action::Update, collection),
        Op::Remove { collection, .. } => (Action::Delete, collection),
        _ => {
            return Err(never_allowed(
                "this operation is restricted to administrators; use a secret key or a cloud function",
            ));
        }
    };
    check_collection(collection)?;
    Ok((action, collection.as_str()))
}

fn check_collection(collection: &str) -> Result<(), Failure> {
    if is_system(collection) {
        return Err(never_allowed(format!("collection '{collection}' is reserved for the system")));
    }
    Ok(())
}

/// Holds an operation of an end user to the rules of its collection.
pub async fn enforce(
    op: Op,
    asker: Principal<'_>,
    in_force: InForce<'_>,
    documents: &dyn Collections,
) -> Result<Op, Failure> {
    let (action, collection) = subject_of(&op)?;
    let mut judge = Judge {
        collection: collection.to_owned(),
        asker,
        rules: in_force.rules,
        documents,
        fetched: Fetched::new(),
        stored: None,
    };
    let mut guard = Guard { access_version: in_force.version, ..Guard::default() };
    let mut joined = Vec::new();
    let op = match op {
        Op::Find { collection, find } => {
            let filter = fill_in(&find.filter, asker.user)?;
            judge.narrow(action, &filter, Data::Nothing, &mut guard).await?;
            let find = FindOp { filter, ..find };
            Op::Find { collection, find }
        }
        Op::Count { collection, filter } => {
            let filter = fill_in(&filter, asker.user)?;
            judge.narrow(action, &filter, Data::Nothing, &mut guard).await?;
            Op::Count { collection, filter }
        }
        Op::Aggregate { collection, pipeline, seed } => {
            let read = pipeline::read(pipeline, asker.user)?;
            guard.visible = judge.visible_to_pipeline(&read.stages).await?;
            joined = judge.joined(read.joined).await?;
            Op::Aggregate { collection, pipeline: read.stages, seed }
        }
        Op::Insert { collection, documents } => {
            let documents = judge.creations(documents).await?;
            Op::Insert { collection, documents }
        }
        Op::Update { collection, update } => {
            let update = judge.update(update, &mut guard).await?;
            Op::Update { collection, update }
        }
        Op::Remove { collection, filter, multi } => {
            let filter = fill_in(&filter, asker.user)?;
            judge.narrow(action, &filter, Data::Nothing, &mut guard).await?;
            Op::Remove { collection, filter, multi }
        }
        _ => return Err(never_allowed("this operation is restricted to administrators")),
    };
    let (op, guard) = (Box::new(op), Box::new(guard));
    Ok(if joined.is_empty() { Op::Guarded { op, guard } } else { Op::GuardedJoin { op, guard, joined } })
}

/// What a query says.
#[derive(Default)]
struct Query {
    facts: Facts,
    fixed: BTreeMap<String, Bson>,
    /// It says nothing but what `_id` is.
    is_id_alone: bool,
}

impl Query {
    fn fixes_id(&self) -> bool {
        self.fixed.contains_key("_id")
    }
}

fn facts_of(filter: &RawDocument) -> Result<Query, Failure> {
    if filter.is_empty() {
        return Ok(Query::default());
    }
    // Bounds the depth of what is walked next.
    check_document(filter)?;
    let filter = Document::try_from(filter).map_err(malformed)?;
    let facts = Facts::of(&filter);
    let is_id_alone = filter.len() == 1
        && match filter.get("_id") {
            Some(Bson::Document(operators)) => operators.len() == 1 && operators.contains_key("$eq"),
            Some(Bson::RegularExpression(_) | Bson::Array(_)) | None => false,
            Some(_) => true,
        };
    let fixed = facts.fixed();
    Ok(Query { facts, fixed, is_id_alone })
}

/// Judges one request.
struct Judge<'a> {
    collection: String,
    asker: Principal<'a>,
    rules: &'a Rules,
    documents: &'a dyn Collections,
    fetched: Fetched,
    /// The document whose `_id` the query has, once it has been looked up.
    stored: Option<Option<RawDocumentBuf>>,
}

impl<'a> Judge<'a> {
    /// Puts into `guard` what an action on the matches of `filter` is held to. A query for one `_id` is checked against
    /// the document, so that a refusal is reported; any other sees only what it may.
    async fn narrow(
        &mut self,
        action: Action,
        filter: &RawDocument,
        data: Data<'_>,
        guard: &mut Guard,
    ) -> Result<Condition, Failure> {
        let query = facts_of(filter)?;
        let (condition, source) = self.condition(action, &query, data).await?;
        if let Some(source) = source {
            if condition == Condition::Never {
                return Err(self.refused(action.as_str(), source));
            }
            if query.is_id_alone {
                guard.before = to_raw(&condition.to_filter())?;
                return Ok(condition);
            }
            if !query.fixes_id() {
                self.demand(&query, &condition, source)?;
            }
        }
        guard.visible = to_raw(&condition.to_filter())?;
        Ok(condition)
    }

    /// What documents a pipeline may begin with. Rules of CUSTOM collections must follow from its first `$match`, or
    /// the `query` of its `$geoNear`, as from a query.
    async fn visible_to_pipeline(&mut self, pipeline: &[RawDocumentBuf]) -> Result<RawDocumentBuf, Failure> {
        let leading = pipeline.first().and_then(|stage| {
            let near = stage.get_document("$geoNear");
            near.and_then(|near| near.get_document("query")).or_else(|_| stage.get_document("$match")).ok()
        });
        let query = leading.map_or_else(|| Ok(Query::default()), facts_of)?;
        let (condition, source) = self.condition(Action::Read, &query, Data::Nothing).await?;
        if let Some(source) = source {
            if condition == Condition::Never {
                return Err(self.refused(Action::Read.as_str(), source));
            }
            if !query.fixes_id() {
                self.demand(&query, &condition, source)?;
            }
        }
        to_raw(&condition.to_filter())
    }

    /// What a pipeline may see of the collections that it joins. Here the rules are conditions that are added: nobody
    /// can be asked to put them into every join.
    async fn joined(&mut self, names: BTreeSet<String>) -> Result<Vec<Joined>, Failure> {
        let mut joined = Vec::with_capacity(names.len());
        for collection in names {
            check_collection(&collection)?;
            let (access_version, rules) = self.documents.rules(&collection).await?;
            let mut judge = Judge {
                collection,
                asker: self.asker,
                rules: &rules,
                documents: self.documents,
                fetched: std::mem::take(&mut self.fetched),
                stored: None,
            };
            let query = Query::default();
            let (condition, source) = judge.condition(Action::Read, &query, Data::Nothing).await?;
            if let (Condition::Never, Some(source)) = (&condition, source) {
                return Err(judge.refused(Action::Read.as_str(), source));
            }
            self.fetched = judge.fetched;
            joined.push(Joined {
                collection: judge.collection,
                access_version,
                visible: to_raw(&condition.to_filter())?,
            });
        }
        Ok(joined)
    }

    /// What the rules demand of documents, and the expression that says so, if one does.
    async fn condition(
        &mut self,
        action: Action,
        query: &Query,
        data: Data<'_>,
    ) -> Result<(Condition, Option<&'a Expression>), Failure> {
        match self.rules.permission_of(action, self.asker.user) {
            Permission::Everyone => Ok((Condition::Always, None)),
            Permission::Nobody => Err(self.closed(action)),
            Permission::Owner => Ok((owner(self.asker.user), None)),
            Permission::When(expression) => {
                let condition = self.evaluate(action.as_str(), expression, Known::Query(query), data).await?;
                Ok((condition, Some(expression)))
            }
        }
    }

    /// Refuses a query from which the rule does not follow.
    fn demand(&self, query: &Query, condition: &Condition, source: &Expression) -> Result<(), Failure> {
        let missing = match query.facts.imply(condition) {
            Ok(()) => return Ok(()),
            Err(missing) => missing.map_or(source.root.span, |test| test.span),
        };
        Err(denied_by_rules(
            &self.collection,
            format!(
                "the query must contain the condition `{}` required by a rule of collection '{}'",
                missing.of(&source.source),
                self.collection
            ),
        ))
    }

    /// Documents to insert, each the user's and each allowed.
    async fn creations(&mut self, documents: Vec<RawDocumentBuf>) -> Result<Vec<RawDocumentBuf>, Failure> {
        let permission = self.rules.permission_of(Action::Create, self.asker.user);
        if permission == Permission::Nobody {
            return Err(self.closed(Action::Create));
        }
        let mut owned_documents = Vec::with_capacity(documents.len());
        for document in documents {
            let document = owned(document, self.asker.user)?;
            if let Permission::When(expression) = permission {
                check_document(&document)?;
                let known = Known::Document(&document);
                let verdict =
                    self.evaluate(Action::Create.as_str(), expression, known, Data::Document(&document)).await?;
                if verdict != Condition::Always {
                    return Err(self.refused(Action::Create.as_str(), expression));
                }
            }
            owned_documents.push(document);
        }
        Ok(owned_documents)
    }

    async fn update(&mut self, update: UpdateOp, guard: &mut Guard) -> Result<UpdateOp, Failure> {
        let update = UpdateOp { filter: fill_in(&update.filter, self.asker.user)?, ..update };
        if !update.replace {
            check_update_for(&update.update, &update.filter)?;
        }
        let changes = if update.replace { Changes::default() } else { changes_of(&update.update)? };
        let data = if update.replace { Data::Replacement(&update.update) } else { Data::Update(&changes) };
        guard.keep = vec![OWNER.to_owned()];
        if update.upsert {
            self.upsert(&update, data, guard).await?;
        } else {
            let condition = self.narrow(Action::Update, &update.filter, data, guard).await?;
            guard.after = self.after_update(&condition, &update, data).await?;
        }
        Ok(update)
    }

    /// The filter that an updated document must match. `before` is the condition of the `update` rule.
    async fn after_update(
        &mut self,
        before: &Condition,
        update: &UpdateOp,
        data: Data<'_>,
    ) -> Result<RawDocumentBuf, Failure> {
        let (rule, permission) = match self.rules.after_update() {
            Some(permission) => (AFTER_UPDATE, permission),
            None => (Action::Update.as_str(), self.rules.permission(Action::Update)),
        };
        let after = match permission {
            _ if *before == Condition::Never => Condition::Never,
            Permission::When(expression) => {
                self.evaluate(rule, expression, Known::Written(&facts_of(&update.filter)?, update), data).await?
            }
            Permission::Owner => owner(self.asker.user),
            permission => Condition::constant(permission == Permission::Everyone),
        };
        to_raw(&after.to_filter())
    }

    /// An upsert is an update where something matches and a creation where nothing does; each part may be
    /// forbidden by itself.
    async fn upsert(&mut self, update: &UpdateOp, data: Data<'_>, guard: &mut Guard) -> Result<(), Failure> {
        let query = facts_of(&update.filter)?;
        let may_create = self.rules.permission_of(Action::Create, self.asker.user) != Permission::Nobody;
        let changed = match self.condition(Action::Update, &query, data).await {
            Ok((condition, source)) => {
                if let Some(source) = source
                    && !query.fixes_id()
                    && condition != Condition::Never
                {
                    self.demand(&query, &condition, source)?;
                }
                condition
            }
            Err(_) if may_create && self.rules.permission_of(Action::Update, self.asker.user) == Permission::Nobody => {
                Condition::Never
            }
            // The rule needs a field of a document that does not exist, so this can only be a creation.
            Err(failure) if may_create && failure.code == DENIED && matches!(self.stored, Some(None)) => {
                Condition::Never
            }
            Err(refused) => return Err(refused),
        };
        let created = match self.rules.permission_of(Action::Create, self.asker.user) {
            Permission::Nobody => Condition::Never,
            Permission::When(expression) => match inserted_by(update, self.asker) {
                Some(document) => {
                    let known = Known::Written(&query, update);
                    match self.evaluate(Action::Create.as_str(), expression, known, Data::Document(&document)).await {
                        // An update of a stored document need not have the fields that a new one needs.
                        Err(failure) if failure.code == DENIED && changed != Condition::Never => Condition::Never,
                        outcome => outcome?,
                    }
                }
                None => Condition::Never,
            },
            _ => {
                let data = Data::Nothing;
                self.condition(Action::Create, &query, data).await?.0
            }
        };
        if changed == Condition::Never && created == Condition::Never {
            return Err(match self.rules.permission_of(Action::Update, self.asker.user) {
                Permission::When(expression) => self.refused(Action::Update.as_str(), expression),
                _ => self.closed(Action::Update),
            });
        }
        guard.after = self.after_update(&changed, update, data).await?;
        let changed = to_raw(&changed.to_filter())?;
        // Somebody else's document under the `_id` is a refusal, not an `_id` that is taken.
        if query.is_id_alone {
            guard.before = changed;
        } else {
            guard.visible = changed;
        }
        guard.inserted = to_raw(&created.to_filter())?;
        guard.stamp = RawDocumentBuf::new();
        guard.stamp.append(bson::cstr!("_openid"), self.asker.user.openid.as_str());
        Ok(())
    }

    fn closed(&self, action: Action) -> Failure {
        denied(format!(
            "collection '{}' does not allow `{}` by {} ({})",
            self.collection,
            action.as_str(),
            if self.asker.user.is_visitor() { "visitors who are not signed in" } else { "end users" },
            self.rules.mode()
        ))
        .with_kind(ErrorKind::RulesRefuse {
            collection: self.collection.clone(),
            is_admin_only: matches!(*self.rules, Rules::AdminOnly),
        })
    }

    fn refused(&self, rule: &str, expression: &Expression) -> Failure {
        denied_by_rules(
            &self.collection,
            format!(
                "rule `{rule}` of collection '{}' is not satisfied by this request: {}",
                self.collection, expression.source
            ),
        )
    }
}

/// What an expression is evaluated on.
#[derive(Clone, Copy)]
enum Known<'k> {
    /// The matches of a query.
    Query(&'k Query),
    /// What an update makes of the matches of its query.
    Written(&'k Query, &'k UpdateOp),
    Document(&'k RawDocument),
}

/// The condition that a document is the user's.
fn owner(user: &EndUser) -> Condition {
    Condition::Owner(user.openid.clone())
}

/// What an upsert inserts where nothing matches: made of its query and its update, as the database makes it. `None`: that
/// cannot be a document of this user.
fn inserted_by(update: &UpdateOp, asker: Principal<'_>) -> Option<RawDocumentBuf> {
    let (filter, now_ms) = (&*update.filter, asker.now_ms);
    let seed = Filter::parse(filter, &FilterContext { now_ms }).ok()?;
    let seed = RawDocumentBuf::try_from(&seed.equality_document().ok()?).ok()?;
    let document = if update.replace {
        replace(Some(&seed), &update.update).ok()?
    } else {
        let update = Update::parse_for(&update.update, filter, &UpdateContext { now_ms }).ok()?;
        update.apply(&seed, true).ok()?.unwrap_or(seed)
    };
    owned(document, asker.user).ok()
}

/// `request.data` of an update by operators.
fn changes_of(update: &RawDocument) -> Result<Changes, Failure> {
    let mut set = Document::new();
    let (mut replaced, mut others) = (Vec::new(), Vec::new());
    for element in update.iter() {
        // Every `$set`: BSON may repeat a name, and the database carries out all of them.
        let (name, operand) = element.map_err(malformed)?;
        let RawBsonRef::Document(operand) = operand else {
            continue;
        };
        for element in operand.iter() {
            let (path, value) = element.map_err(malformed)?;
            // Only the database knows which elements a positional path selects.
            let is_positional = path.as_str().contains(".$");
            match (name.as_str(), value) {
                ("$set", value) if !is_positional => {
                    let value = Bson::try_from(value).map_err(malformed)?;
                    nest(&mut set, path.as_str(), value);
                    replaced.push(path.as_str().to_owned());
                }
                // Only of a new document, which rules see as a whole.
                ("$setOnInsert", _) => {}
                (name, value) => {
                    others.push(path.as_str().to_owned());
                    if let ("$rename", RawBsonRef::String(to)) = (name, value) {
                        others.push(to.to_owned());
                    }
                }
            }
        }
    }
    Ok(Changes { set: to_raw(&set)?, replaced, others })
}

fn nest(data: &mut Document, path: &str, value: Bson) {
    let Some((first, rest)) = path.split_once('.') else {
        data.insert(path, value);
        return;
    };
    let inner = data.entry(first.to_owned()).or_insert_with(|| Bson::Document(Document::new()));
    if let Bson::Document(inner) = inner {
        nest(inner, rest, value);
    }
}

fn to_raw(document: &Document) -> Result<RawDocumentBuf, Failure> {
    RawDocumentBuf::try_from(document).map_err(malformed)
}
