//! Checks of one environment: what its policy and its rules leave open.

use std::collections::BTreeMap;

use bson::RawDocumentBuf;
use yunbase_auth::publishable::BROWSER_KEYS;
use yunbase_base::call::{EndUser, Failure, KeyDirectory, LoginType, is_system};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::FILES;
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_TRIGGERED, Policy, Preset, UNLIMITED, names};
use yunbase_base::state::ERASURES;
use yunbase_base::system_store::{Scope, SystemStore, unexpected};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_rules::access::Permission;
use yunbase_rules::ast::Expression;
use yunbase_rules::condition::Condition;
use yunbase_rules::fold::{self, Data, Fetched, Subject};
use yunbase_rules::{Action, Rules};

use yunbase_cluster::node_report::Issue;
use yunbase_cluster::personal_data::Erasure;

/// A setting, its unsafe value, the name of the check, and the problem.
const UNSAFE_VALUES: [(&str, &str, &str, &str); 6] = [
    (names::ANONYMOUS, "true", "anonymous_sign_in", "anybody can sign in anonymously"),
    (names::SIGN_UP, "true", "open_sign_up", "anybody can create an account"),
    (INVOKE_DEFAULT, "true", "open_functions", "anybody can call every function"),
    (INVOKE_TRIGGERED, "true", "open_triggered_functions", "apps can call functions that timers and changes trigger"),
    (names::UNSIGNED_URLS, "true", "unsigned_file_urls", "files that all users may read are also served to strangers"),
    (names::USER_BYTES, UNLIMITED, "no_user_quota", "a single user can fill the disks"),
];

/// Reports what is open only by default, because an override is a decision of the operator. It also reports a pause, which
/// a restore sets by itself.
pub(super) fn of_policy(env: &str, policy: &Policy) -> Vec<Issue> {
    let production = Preset::Production.as_str();
    let open = UNSAFE_VALUES
        .iter()
        .filter(|(setting, value, ..)| policy.value(setting) == *value && !policy.overrides().contains_key(*setting));
    let issues = open.map(|(setting, value, check, problem)| {
        let fix = format!(
            "run `yunbase policy preset {production} --env {env}`; if this is intended, run `yunbase policy set {setting}={value} --env {env}`"
        );
        Issue::new(check, *problem, fix).about(*setting)
    });
    let paused = (!policy.allows(names::TRIGGERS)).then(|| {
        let fix =
            format!("run `yunbase policy set triggers=true --env {env}`, or delete the environment if it is a copy");
        Issue::new("triggers_paused", "timers, triggers, payment notices and TTL expiry are paused", fix)
            .about(names::TRIGGERS)
    });
    let skipped = (!policy.allows(names::TIMERS)).then(|| {
        let fix = "once the old environment's timers are removed, set `timers` to true in `policy` of yunbase.json, and deploy";
        Issue::new("timers_off", "timers do not run, because `timers` is off", fix.to_owned()).about(names::TIMERS)
    });
    let isolated = policy.awaits_outside_calls().then(|| {
        let problem = "`outside_calls` is off, so payments, refunds and messages fail";
        let fix = format!("unless this is a rehearsal, run `yunbase policy set outside_calls=true --env {env}`");
        Issue::new("outside_calls_paused", problem, fix).about(names::OUTSIDE_CALLS)
    });
    issues.chain(paused).chain(skipped).chain(isolated).collect()
}

/// Reports the secret keys that a web page has sent, until they are revoked.
pub(super) async fn of_browser_keys(
    store: &SystemStore,
    keys: &dyn KeyDirectory,
    env: &str,
) -> Result<Vec<Issue>, Failure> {
    let scope = Scope { env: env.to_owned(), request_id: "doctor".to_owned() };
    let seen = store.page::<bson::Document>(&scope, BROWSER_KEYS, bson::doc! {}, &[], Vec::new(), 1000);
    let issues = seen.await?.records.into_iter().filter_map(|record| {
        let (id, origin) = (keys.find(record.get_str("_id").ok()?)?.id, record.get_str("origin").ok()?);
        let problem = format!("a page of {origin} has sent the secret key {id}, so its visitors may have administrator rights");
        let fix = format!("run `yunbase key delete {id}`, and give the page the key from `yunbase key create --publishable --env {env}`");
        Some(Issue::new("secret_key_in_browser", problem, fix).about(id))
    });
    Ok(issues.collect())
}

/// Reports the erasures of users that have begun and not ended.
pub(super) async fn of_erasures(store: &SystemStore, env: &str) -> Result<Vec<Issue>, Failure> {
    let scope = Scope { env: env.to_owned(), request_id: "doctor".to_owned() };
    let filter = bson::doc! { "is_done": false };
    let unfinished = store.page::<Erasure>(&scope, ERASURES, filter, &[], Vec::new(), 100);
    let issues = unfinished.await?.records.into_iter().filter_map(|erasure| {
        let subject = &erasure.subject;
        let user = subject.uids.first().or(subject.owners.first())?;
        let mut command = format!("yunbase user erase {user}");
        for collection in &erasure.keep {
            command.push_str(" --keep ");
            command.push_str(collection);
        }
        let problem = format!("the erasure of user {user} has not finished, so some of the user's data remains");
        let fix = format!("unless it is still running, run `{command} --env {env} --yes`");
        Some(Issue::new("erasure_unfinished", problem, fix).about(user.clone()))
    });
    Ok(issues.collect())
}

/// Whether `rule` holds for a new anonymous user and every document, as `auth != null` does.
fn admits_anonymous_users(rule: &Expression) -> bool {
    let user = EndUser {
        uid: "a new user".to_owned(),
        openid: "a new user".to_owned(),
        login_type: LoginType::Anonymous,
        session: String::new(),
    };
    let scope = fold::Scope {
        user: &user,
        now_ms: now_ms(),
        data: Data::Nothing,
        subject: Subject::Fixed(&BTreeMap::new()),
        fetched: &Fetched::new(),
    };
    // A rule that tests the written values restricts what can be changed.
    !rule.source.contains("request.data") && matches!(fold::fold(rule, &scope), Ok(Condition::Always))
}

/// Reports the collections in which every user may change or delete the documents of others.
pub(super) async fn of_rules(store: &SystemStore, env: &str, policy: &Policy) -> Result<Vec<Issue>, Failure> {
    let scope = Scope { env: env.to_owned(), request_id: "doctor".to_owned() };
    let described = async |op| match store.run(&scope, op).await? {
        OpReply::Described { documents } => Ok::<Vec<RawDocumentBuf>, Failure>(documents),
        _ => Err(unexpected()),
    };
    let mut issues = Vec::new();
    for collection in described(Op::ListCollections).await? {
        let name = collection.get_str("name").unwrap_or_default();
        if is_system(name) && name != FILES {
            continue;
        }
        let collection = name.to_owned();
        let access = described(Op::GetAccess { collection }).await?.pop();
        let rules = access.and_then(|access| Rules::parse(access.get_document("access").ok()?).ok());
        let is_open = |rules: Rules| {
            let actions = [Action::Update, Action::Delete];
            actions.iter().any(|action| match rules.permission(*action) {
                Permission::When(rule) => policy.allows(names::ANONYMOUS) && admits_anonymous_users(rule),
                permission => permission == Permission::Everyone,
            })
        };
        if rules.is_some_and(is_open) {
            let problem = format!("every user can change or delete everything in `{name}`");
            let fix = "restrict the rules `write`, `update` and `delete`, for example to `doc._openid == auth.openid`";
            issues.push(Issue::new("writable_collection", problem, fix).about(name));
        }
    }
    Ok(issues)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bson::rawdoc;
    use yunbase_base::system_store::Layout;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    #[test]
    fn the_production_preset_and_explicit_choices_are_clean() {
        let mut policy = Policy::default();
        assert_eq!(of_policy(ENV, &policy).len(), UNSAFE_VALUES.len());
        policy.set(names::SIGN_UP, "true").unwrap();
        assert!(of_policy(ENV, &policy).iter().all(|issue| issue.check != "open_sign_up"));
        policy.preset = Preset::Production;
        assert_eq!(of_policy(ENV, &policy), []);
    }

    #[tokio::test]
    async fn an_unfinished_erasure_is_reported_with_its_command() {
        let layouts = Arc::new(|_: &str| Layout::default());
        let store = SystemStore::new(Fixture::new(), Duration::from_secs(5), layouts);
        let scope = Scope { env: ENV.to_owned(), request_id: String::new() };
        for (uid, is_done) in [("ann", true), ("bea", false)] {
            let mut erasure = Erasure::default();
            (erasure.id, erasure.is_done) = (uid.to_owned(), is_done);
            erasure.subject.uids.push(uid.to_owned());
            erasure.keep.push("invoices".to_owned());
            let filter = bson::doc! { "_id": uid };
            let saved = store.replace(&scope, ERASURES, uid, filter, &erasure, true);
            saved.await.unwrap();
        }
        let issues = of_erasures(&store, ENV).await.unwrap();
        assert_eq!(issues.len(), 1);
        let command = format!("`yunbase user erase bea --keep invoices --env {ENV} --yes`");
        assert!(issues[0].fix.ends_with(&command), "{}", issues[0].fix);
    }

    #[tokio::test]
    async fn rules_that_let_everybody_write_are_reported() {
        let layouts = Arc::new(|_: &str| Layout::default());
        let store = SystemStore::new(Fixture::new(), Duration::from_secs(5), layouts);
        let scope = Scope { env: ENV.to_owned(), request_id: String::new() };
        for (name, rule) in [
            ("open", rawdoc! { "write": true }),
            ("signed", rawdoc! { "write": "auth != null" }),
            ("own", rawdoc! { "write": "doc._openid == auth.openid" }),
            ("inbox", rawdoc! { "create": true }),
        ] {
            let collection = name.to_owned();
            let created = store.run(&scope, Op::CreateCollection { collection });
            created.await.unwrap();
            let (collection, access) = (name.to_owned(), rawdoc! { "mode": "CUSTOM", "rule": rule });
            let set = store.run(&scope, Op::SetAccess { collection, access });
            set.await.unwrap();
        }
        for (anonymous, expected) in [("true", "open signed"), ("false", "open")] {
            let mut policy = Policy::default();
            policy.set(names::ANONYMOUS, anonymous).unwrap();
            let issues = of_rules(&store, ENV, &policy).await.unwrap();
            let subjects: Vec<&str> = issues.iter().map(|issue| &*issue.subject).collect();
            assert_eq!(subjects.join(" "), expected);
        }
    }
}
