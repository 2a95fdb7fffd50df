//! Evaluates rules on given documents and explains the result, for rule authors.
//!
//! Evaluation is the same as for requests, but uses the supplied documents instead of a query, so requirements on the
//! query are ignored.

use bson::{Bson, RawDocument, RawDocumentBuf, doc, rawdoc};
use yunbase_base::call::{EndUser, Failure, LoginType};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::update::{Update, UpdateContext};

use crate::access::{AFTER_UPDATE, Action, Permission, Rules};
use crate::ast::{Expr, Expression, Kind};
use crate::condition::Condition;
use crate::enforce::{Documents, Principal};
use crate::fold::{Changes, Data, Fetched, Folder, Scope, Stop, Subject, Value};
use crate::limits::{EXPLAINED_VALUE_BYTES_MAX, REQUEST_GETS_MAX};
use crate::owner::OWNER;
use crate::refusal::denied;

/// A document of a trial, and the rule that must hold for it.
#[derive(Clone, Copy)]
pub struct Requirement<'a> {
    /// What the document is called.
    pub subject: &'static str,
    /// The document.
    pub document: &'a RawDocument,
    /// The name of the rule.
    pub rule: &'static str,
    /// What the rule allows.
    pub permission: Permission<'a>,
}

/// A request as far as rules look at it.
#[derive(Clone, Copy)]
pub struct Trial<'a> {
    /// What is done.
    pub action: Action,
    /// The document before; not for `create`.
    pub before: Option<&'a RawDocument>,
    /// The document after; for `create` and `update`.
    pub after: Option<&'a RawDocument>,
    /// `request.data`; the document after when there is none.
    pub data: Option<&'a RawDocument>,
}

/// What came of a trial.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// Whether the rules allow it.
    pub allowed: bool,
    /// In one sentence.
    pub reason: String,
}

/// One part of an expression and its value.
#[derive(Debug, Clone, PartialEq)]
pub struct Part {
    /// How deep it stands in the expression; 0 is the whole.
    pub depth: usize,
    /// Its text.
    pub text: String,
    /// Its value, or why it has none.
    pub value: Result<Bson, String>,
}

impl<'a> Trial<'a> {
    /// What `rules` require of the documents.
    pub fn requirements(&self, rules: &'a Rules) -> Result<Vec<Requirement<'a>>, Failure> {
        let missing = |what: &str| {
            Failure::new(
                ErrorCode::InvalidParam,
                format!("`{}` requires the `{what}` document", self.action.as_str()),
                yunbase_base::call::Retry::Never,
            )
        };
        let before = || self.before.ok_or_else(|| missing("before"));
        let after = || self.after.ok_or_else(|| missing("after"));
        let (rule, permission) = (self.action.as_str(), rules.permission(self.action));
        let of = |subject, document| Requirement { subject, document, rule, permission };
        Ok(match self.action {
            Action::Read | Action::Delete => vec![of("document", before()?)],
            Action::Create => vec![of("new document", after()?)],
            Action::Update => {
                let (rule, permission) = rules.after_update().map_or((rule, permission), |own| (AFTER_UPDATE, own));
                let result =
                    self.after.map(|document| Requirement { subject: "document after", document, rule, permission });
                std::iter::once(of("document before", before()?)).chain(result).collect()
            }
        })
    }

    /// The `data` of an update, as the fields that it sets.
    fn changes(&self) -> Option<Changes> {
        let data = self.data.filter(|_| self.action == Action::Update)?;
        let replaced = data.iter().flatten().map(|(name, _)| name.as_str().to_owned());
        Some(Changes { set: data.to_owned(), replaced: replaced.collect(), others: Vec::new() })
    }

    fn document(&self) -> Data<'a> {
        match self.data.or(self.after) {
            Some(document) if self.action == Action::Update => Data::Replacement(document),
            document => document.map_or(Data::Nothing, Data::Document),
        }
    }
}

/// The result of an update that sets the fields of `data`, for a trial that states no document after it. `None` for other trials.
pub fn updated(
    action: Action,
    before: Option<&RawDocument>,
    data: Option<&RawDocument>,
) -> Result<Option<RawDocumentBuf>, Failure> {
    let (Action::Update, Some(before), Some(data)) = (action, before, data.filter(|data| !data.is_empty())) else {
        return Ok(None);
    };
    let update = Update::parse(&rawdoc! { "$set": data.to_owned() }, &UpdateContext { now_ms: 0 })?;
    Ok(Some(update.apply(before, false)?.unwrap_or_else(|| before.to_owned())))
}

/// Whether `rules` let everyone read `document` because of its own fields. Of a custom rule, only the alternatives
/// count that use neither the caller, nor the time, nor another document.
pub async fn everyone_reads(rules: &Rules, document: &RawDocument, documents: &dyn Documents) -> Result<bool, Failure> {
    fn uses_only_document(expr: &Expr) -> bool {
        let is_other = matches!(expr.kind, Kind::Auth(_) | Kind::Now | Kind::Data(_) | Kind::Get { .. });
        !is_other && expr.children().into_iter().all(uses_only_document)
    }

    let root = match rules.permission(Action::Read) {
        Permission::Everyone => return Ok(true),
        Permission::Owner | Permission::Nobody => return Ok(false),
        Permission::When(expression) => &expression.root,
    };
    let alternatives = match &root.kind {
        Kind::Or(alternatives) => alternatives.as_slice(),
        _ => std::slice::from_ref(root),
    };
    let nobody =
        EndUser { uid: String::new(), openid: String::new(), login_type: LoginType::Anonymous, session: String::new() };
    for alternative in alternatives {
        if !uses_only_document(alternative) {
            continue;
        }
        let asker = Principal { user: &nobody, now_ms: 0 };
        let trial = Trial { action: Action::Read, before: Some(document), after: None, data: None };
        let holds = evaluated(asker, trial, document, documents, &mut |folder| folder.condition(alternative)).await?;
        match holds {
            Ok(Condition::Always) => return Ok(true),
            Ok(_) => {}
            // The whole rule fails at this point too.
            Err(_) => break,
        }
    }
    Ok(false)
}

/// Whether `rules` allow what is tried.
pub async fn test(
    rules: &Rules,
    asker: Principal<'_>,
    trial: Trial<'_>,
    documents: &dyn Documents,
) -> Result<Verdict, Failure> {
    let verdict = |allowed, reason: String| Ok(Verdict { allowed, reason });
    let (action, mode) = (trial.action.as_str(), rules.mode());
    let requirements = trial.requirements(rules)?;
    if let (Action::Update, Some(before), Some(after)) = (trial.action, trial.before, trial.after)
        && before.get(OWNER).ok() != after.get(OWNER).ok()
    {
        return verdict(false, format!("`{OWNER}` cannot be changed"));
    }
    match rules.permission_of(trial.action, asker.user) {
        Permission::Everyone if requirements.iter().all(|one| one.permission == Permission::Everyone) => {
            verdict(true, format!("{mode} allows `{action}` for everyone"))
        }
        Permission::Nobody if asker.user.is_visitor() => {
            verdict(false, format!("{mode} does not allow `{action}` without signing in"))
        }
        Permission::Nobody => verdict(false, format!("{mode} does not allow `{action}` for end users")),
        Permission::Owner => {
            let owns = requirements
                .iter()
                .all(|one| one.document.get_str(OWNER).is_ok_and(|owner| owner == asker.user.openid));
            let is_or_not = if owns { "is" } else { "is not" };
            verdict(owns, format!("{mode} allows `{action}` for the owner, and the caller {is_or_not} the owner"))
        }
        Permission::Everyone | Permission::When(_) => {
            for Requirement { subject: name, document, rule, permission } in requirements {
                let holds = match permission {
                    Permission::When(expression) => {
                        evaluated(asker, trial, document, documents, &mut |folder| folder.condition(&expression.root))
                            .await?
                    }
                    permission => Ok(Condition::constant(permission == Permission::Everyone)),
                };
                match holds {
                    Ok(Condition::Always) => {}
                    Ok(_) => {
                        return verdict(false, format!("rule `{rule}` is false for the {name}"));
                    }
                    Err(reason) => {
                        return verdict(false, format!("rule `{rule}` cannot be evaluated for the {name}: {reason}"));
                    }
                }
            }
            verdict(true, format!("rule `{action}` is true"))
        }
    }
}

/// The value of each part of `expression` for one document, the whole first.
pub async fn explain(
    expression: &Expression,
    asker: Principal<'_>,
    trial: Trial<'_>,
    document: &RawDocument,
    documents: &dyn Documents,
) -> Result<Vec<Part>, Failure> {
    let mut parts = Vec::new();
    let mut waiting: Vec<(usize, &Expr)> = vec![(0, &expression.root)];
    while let Some((depth, expr)) = waiting.pop() {
        // All parts together may take long: yield so that a caller can check its deadline.
        tokio::task::yield_now().await;
        let value = evaluated(asker, trial, document, documents, &mut |folder| {
            if expr.is_condition() {
                return folder.condition(expr).map(|condition| Bson::Boolean(condition == Condition::Always));
            }
            folder.value(expr).map(|value| match value {
                Value::Known(value) => value,
                Value::Now(now_ms) => Bson::Int64(now_ms),
                Value::Field(_) | Value::Lost => Bson::Undefined,
            })
        })
        .await?;
        parts.push(Part { depth, text: expr.span.of(&expression.source).to_owned(), value: value.and_then(shown) });
        for child in expr.children().into_iter().rev() {
            waiting.push((depth + 1, child));
        }
    }
    Ok(parts)
}

/// A value as an explanation has it: many of its parts may have the same large one.
fn shown(value: Bson) -> Result<Bson, String> {
    let mut whole = doc! { "": value };
    let bytes = RawDocumentBuf::try_from(&whole).map_or(usize::MAX, |raw| raw.as_bytes().len());
    match whole.remove("") {
        Some(value) if bytes <= EXPLAINED_VALUE_BYTES_MAX => Ok(value),
        _ => Err(format!("the value has more than {EXPLAINED_VALUE_BYTES_MAX} bytes")),
    }
}

/// Evaluates with the document at hand, fetching what `get()` asks for. The inner error is what does not fit.
async fn evaluated<T>(
    asker: Principal<'_>,
    trial: Trial<'_>,
    document: &RawDocument,
    documents: &dyn Documents,
    evaluate: &mut (dyn FnMut(&mut Folder<'_>) -> Result<T, Stop> + Send),
) -> Result<Result<T, String>, Failure> {
    let (mut fetched, changes) = (Fetched::new(), trial.changes());
    loop {
        let scope = Scope {
            user: asker.user,
            now_ms: asker.now_ms,
            data: changes.as_ref().map_or(trial.document(), Data::Update),
            subject: Subject::Document(document),
            fetched: &fetched,
        };
        let key = match evaluate(&mut Folder::new(&scope)) {
            Ok(value) => return Ok(Ok(value)),
            Err(Stop::Senseless(reason) | Stop::Unclear(reason)) => return Ok(Err(reason)),
            Err(Stop::Unfixed(path)) => return Ok(Err(format!("`doc.{path}` is not known"))),
            Err(Stop::Fetch(key)) => key,
        };
        if fetched.len() >= REQUEST_GETS_MAX {
            return Err(denied(format!("the rule reads more than {REQUEST_GETS_MAX} documents")));
        }
        let id = Bson::String(key.id.clone());
        let found = documents.document(&key.collection, &id).await?;
        fetched.insert(key, found);
    }
}

#[cfg(test)]
mod tests;
