//! Runs the requests of pages through the rules engine of the server, as an ordinary signed-in user.

use std::sync::Arc;

use bson::{Bson, Document, RawDocumentBuf, doc, rawdoc};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use serde_json::Value;
use yunbase_base::call::{EndUser, Failure, LoginType, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_cli::language::Text;
use yunbase_cli::{ejson, rules, text};
use yunbase_docdb_core::op::{Op, UpdateOp};
use yunbase_rules::access::Permission;
use yunbase_rules::implies::Facts;
use yunbase_rules::refusal::DENIED;
use yunbase_rules::{Action, Collections, Documents, InForce, Principal, Rules, enforce};

use super::requests::{Method, Request};
use super::sources::Side;

const COLLECTION: &str = "checked";
const USER: &str = "an ordinary user";

/// From the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Admitted,
    /// It names one document, which decides.
    ById,
    /// It succeeds, but skips the documents of other users.
    Limited,
    Unknown,
    /// Refused on some branches of the code.
    Sometimes,
    Refused,
    /// No user may do this.
    Closed,
}

impl Verdict {
    pub(super) fn reason(self) -> Option<Text> {
        Some(match self {
            Self::Admitted => return None,
            Self::ById | Self::Limited => text!("reaches only the user's own documents", "只能访问当前用户自己的文档"),
            Self::Unknown => text!(
                "not checked, because its filter or collection is computed",
                "未能检查：查询条件或集合名在运行时才确定"
            ),
            Self::Sometimes => text!(
                "refused whenever the code leaves out the condition of the rule; add it on every branch",
                "代码未带上安全规则要求的条件时会被拒绝；请在每个分支都加上该条件"
            ),
            Self::Refused => text!(
                "refused for an ordinary user; add the condition of the rule to the query, as in `.where({{ _openid: '{{openid}}' }})`, move the request to a function, or change the rules",
                "普通用户的该请求会被拒绝；请在查询中加上安全规则要求的条件（如 `.where({{ _openid: '{{openid}}' }})`）、把请求移到云函数中，或修改安全规则"
            ),
            Self::Closed => text!(
                "refused for every user; move the request to a function, or write a custom rule for those who may make it",
                "所有用户的该请求都会被拒绝；请把请求移到云函数中，或为有权操作的用户编写自定义规则"
            ),
        })
    }
}

/// The rules of one collection, in a database whose documents are not known.
pub(super) struct Checker(Arc<Rules>);

impl Checker {
    /// Takes rules as `yunbase.json` has them. `None` if they are invalid.
    pub(super) fn new(rules: &Value) -> Option<Self> {
        let access = match rules.as_str() {
            Some(mode) => doc! { "mode": mode },
            None => {
                let rule = ejson::parse_document("the rule", &rules.to_string()).ok()?;
                doc! { "mode": "CUSTOM", "rule": rule }
            }
        };
        Some(Self(Arc::new(rules::parse_rules(&access).ok()?)))
    }

    pub(super) fn check(&self, request: &Request) -> Verdict {
        let content = &request.content;
        let verdicts = content.filters.iter().map(|filter| self.run(request, filter));
        let verdicts: Vec<Verdict> = verdicts.map(|it| it.unwrap_or(Verdict::Unknown)).collect();
        let worst = verdicts.iter().copied().max().unwrap_or(Verdict::Unknown);
        let action = match request.method {
            Method::Read | Method::Join => Action::Read,
            Method::Add | Method::Set => Action::Create,
            Method::Update => Action::Update,
            Method::Remove => Action::Delete,
        };
        match (worst, self.0.permission(action)) {
            _ if content.is_ambiguous => Verdict::Unknown,
            (Verdict::Refused, Permission::Nobody) => Verdict::Closed,
            (Verdict::Refused | Verdict::Limited, _) if content.has_unknown_filter => Verdict::Unknown,
            (Verdict::Refused, Permission::When(rule)) if needs_values(&rule.source, request) => Verdict::Unknown,
            (Verdict::Refused, _) if verdicts.iter().any(|it| *it != worst) => Verdict::Sometimes,
            _ => worst,
        }
    }

    /// `None` if the engine cannot decide without documents.
    fn run(&self, request: &Request, filter: &Document) -> Option<Verdict> {
        let user = EndUser {
            uid: USER.to_owned(),
            openid: USER.to_owned(),
            login_type: match request.side {
                Side::Web => LoginType::Username,
                _ => LoginType::Wechat,
            },
            session: String::new(),
        };
        let rules = match request.method {
            // The collection at which the aggregation starts has a request of its own.
            Method::Join => &Rules::ReadOnly,
            _ => &*self.0,
        };
        let operation = operation(request.method, RawDocumentBuf::try_from(filter).ok()?);
        let (asker, in_force) = (Principal { user: &user, now_ms: 0 }, InForce { rules, version: 0 });
        Some(match enforce(operation, asker, in_force, self).now_or_never()? {
            Ok(Op::GuardedJoin { joined, .. }) if joined.iter().any(|it| !it.visible.is_empty()) => Verdict::Limited,
            Ok(Op::Guarded { guard, .. }) if !guard.visible.is_empty() || !guard.before.is_empty() => {
                match rules {
                    _ if Facts::of(filter).fixed().contains_key("_id") => Verdict::ById,
                    // The engine has proved that the filter stays within the rule.
                    Rules::Custom(_) => Verdict::Admitted,
                    _ => Verdict::Limited,
                }
            }
            Ok(_) => Verdict::Admitted,
            Err(failure) if failure.code == DENIED => Verdict::Refused,
            Err(_) => return None,
        })
    }
}

/// Whether the rule reads something for which the check had only a placeholder.
fn needs_values(rule: &str, request: &Request) -> bool {
    let mut computed = request.content.compared.iter().filter(|it| !(it.is_literal || it.has_openid));
    rule.contains("request.data")
        || (matches!(request.method, Method::Add | Method::Set) && rule.contains("doc."))
        || (request.side == Side::Web && (rule.contains("auth.uid") || rule.contains("auth.loginType")))
        || computed.any(|field| {
            let mut words = rule.split(|c: char| !c.is_alphanumeric() && !"._".contains(c));
            words.any(|word| word.strip_prefix("doc.") == Some(&field.path))
        })
}

fn operation(method: Method, filter: RawDocumentBuf) -> Op {
    let collection = COLLECTION.to_owned();
    match method {
        Method::Read => Op::Count { collection, filter },
        Method::Join => Op::Aggregate {
            collection: "start".to_owned(),
            pipeline: vec![rawdoc! {
                "$lookup": { "from": COLLECTION, "localField": "a", "foreignField": "a", "as": "a" },
            }],
            seed: 0,
        },
        Method::Add => Op::Insert { collection, documents: vec![rawdoc! {}] },
        Method::Set => {
            Op::Update { collection, update: UpdateOp { filter, replace: true, upsert: true, ..UpdateOp::default() } }
        }
        Method::Update => Op::Update {
            collection,
            update: UpdateOp { filter, update: rawdoc! { "$set": { "a": 1 } }, ..UpdateOp::default() },
        },
        Method::Remove => Op::Remove { collection, filter, multi: true },
    }
}

impl Documents for Checker {
    fn document<'a>(&'a self, _: &'a str, _: &'a Bson) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        let message = "the documents are not known";
        ready(Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))).boxed()
    }
}

impl Collections for Checker {
    fn rules<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(u64, Arc<Rules>), Failure>> {
        ready(Ok((0, Arc::clone(&self.0)))).boxed()
    }
}
