//! The rule language: an expression that parses must evaluate, and never together with its negation to true.

use bson::{Bson, RawDocumentBuf, rawdoc};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use yunbase_base::call::{EndUser, Failure, LoginType};
use yunbase_rules::trial::{Trial, test};
use yunbase_rules::{Action, Documents, Principal, Rules};

fn document() -> RawDocumentBuf {
    rawdoc! { "_id": "a", "_openid": "me", "n": 2, "tags": ["x", 1.5], "inner": { "ok": true } }
}

struct Same;

impl Documents for Same {
    fn document<'a>(&'a self, _: &'a str, _: &'a Bson) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(async { Ok(Some(document())) })
    }
}

/// `None` if the rule does not parse.
fn allows(rule: &str) -> Option<bool> {
    let rules = Rules::parse(&rawdoc! { "mode": "CUSTOM", "rule": { "create": rule } }).ok()?;
    let user = EndUser {
        uid: "me".to_owned(),
        openid: "me".to_owned(),
        login_type: LoginType::Wechat,
        session: String::new(),
    };
    let (principal, document) = (Principal { user: &user, now_ms: 1 }, document());
    let trial = Trial { action: Action::Create, before: None, after: Some(&document), data: None };
    let verdict = test(&rules, principal, trial, &Same).now_or_never();
    Some(verdict.expect("nothing waits").is_ok_and(|verdict| verdict.allowed))
}

pub(crate) fn run(input: &[u8]) -> bool {
    let rule = String::from_utf8_lossy(input);
    let allowed = allows(&rule);
    if allowed == Some(true) {
        assert_ne!(allows(&format!("!({rule})")), Some(true));
    }
    allowed.is_some()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    crate::from_texts(&[
        "doc._openid == auth.openid || !(doc.n >= -1.5 && auth.loginType != 'ANONYMOUS')",
        "auth.uid in get(`database.rooms.${doc._id}`).tags && now > request.data.n",
        r#"doc.inner.ok == true && doc.n in ["x\"", null, 1] && auth != null"#,
    ])
}
