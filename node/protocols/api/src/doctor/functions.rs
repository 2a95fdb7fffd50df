//! Checks of one environment's functions: who can call those that were written for other callers, and whether timers run.

use bson::{RawDocumentBuf, rawdoc};
use yunbase_auth::records::{IDENTITIES, TICKET_KEYS};
use yunbase_base::call::{Failure, LoginType, ReadLevel};
use yunbase_base::collections::SESSIONS;
use yunbase_base::policy::callers::{Callers, USERS, WECHAT, declaration};
use yunbase_base::policy::{INVOKE_PREFIX, Policy, names};
use yunbase_base::system_store::Scope;
use yunbase_cluster::node_report::Issue;
use yunbase_docdb_core::op::FindOp;

use super::DoctorService;

const SENDERS: &str = "_sys.code_senders";

pub(super) async fn check(doctor: &DoctorService, env: &str, policy: &Policy) -> Vec<Issue> {
    let scope = Scope { env: env.to_owned(), request_id: "doctor".to_owned() };
    let checked = issues(doctor, &scope, policy).await;
    checked.unwrap_or_else(|failure| {
        let problem = format!("the functions could not be checked: {failure}");
        vec![Issue::new("functions_unknown", problem, "retry")]
    })
}

/// A rule of its own shows that the operator has chosen the callers of a function, but not that they may forge notices.
async fn issues(doctor: &DoctorService, scope: &Scope, policy: &Policy) -> Result<Vec<Issue>, Failure> {
    let env = &scope.env;
    let others = users_without_openid(doctor, scope, policy).await?;
    let users = [&others[..], &[LoginType::Wechat]].concat();
    let mut issues = Vec::new();
    for exposure in doctor.functions.exposures(scope, !others.is_empty()).await? {
        let name = &exposure.function;
        let (setting, rule) = policy.invoke_rule(name, exposure.is_triggered);
        if let Some(library) = &exposure.context_loser {
            issues.push(of_context_loser(name, library));
        }
        if policy.callers(name).is_some_and(|list| !list.admits(USERS)) {
            continue;
        }
        // An invoke rule does not settle this, because it does not apply to nested calls.
        issues.extend(exposure.is_undeclared_receiver.then(|| of_undeclared_receiver(name)));
        if setting.starts_with(INVOKE_PREFIX) {
            continue;
        }
        if exposure.sends_codes && doctor.enforcer.admits_any(scope, rule, &users).await? {
            issues.push(of_code_sender(env, name));
        } else if exposure.reads_openid && doctor.enforcer.admits_any(scope, rule, &others).await? {
            issues.push(of_openid_reader(env, name));
        }
    }
    issues.extend(
        policy.unconfirmed().iter().filter_map(|name| Some(of_converted_list(env, name, policy.callers(name)?))),
    );
    let late = doctor.functions.with_late_timers(scope).await?;
    issues.extend(late.into_iter().map(of_late_timer));
    Ok(issues)
}

/// The ways other than WeChat in which somebody can be signed in.
async fn users_without_openid(
    doctor: &DoctorService,
    scope: &Scope,
    policy: &Policy,
) -> Result<Vec<LoginType>, Failure> {
    let mut types = Vec::new();
    let has = |collection, filter| has_record(doctor, scope, collection, filter);
    // A publishable key is a session without a user.
    if policy.allows(names::ANONYMOUS) || has(SESSIONS, rawdoc! { "uid": "" }).await? {
        types.push(LoginType::Anonymous);
    }
    let user_names = rawdoc! { "_id": { "$gte": "name:", "$lt": "name;" } };
    if policy.allows(names::PASSWORD) && (policy.allows(names::SIGN_UP) || has(IDENTITIES, user_names).await?) {
        types.push(LoginType::Username);
    }
    if policy.allows(names::CUSTOM) && has(TICKET_KEYS, rawdoc! {}).await? {
        types.push(LoginType::Custom);
    }
    for (channel, login_type) in [("email", LoginType::Email), ("sms", LoginType::Phone)] {
        if policy.allows(names::CODE_SIGN_UP)
            || (policy.allows(names::CODE) && has(SENDERS, rawdoc! { "_id": channel }).await?)
        {
            types.push(login_type);
        }
    }
    Ok(types)
}

async fn has_record(
    doctor: &DoctorService,
    scope: &Scope,
    collection: &str,
    filter: RawDocumentBuf,
) -> Result<bool, Failure> {
    let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
    let found = doctor.environments.find(scope, collection, find, ReadLevel::Linearizable);
    Ok(!found.await?.0.is_empty())
}

fn of_code_sender(env: &str, name: &str) -> Issue {
    let problem = format!("users can call the code sender `{name}` with a forged event");
    let fix = format!(
        "run `yunbase policy set invoke.{name}=false --env {env}`; if it checks SOURCE, give it a rule of its own"
    );
    Issue::new("code_sender_open", problem, fix).about(name)
}

fn of_converted_list(env: &str, name: &str, list: Callers<'_>) -> Issue {
    let problem = format!("the upgrade has given `{name}` the callers {}, which nobody has confirmed", list.0);
    let fix = format!(
        "put {} into `functions` of yunbase.json and deploy, or run `yunbase policy set callers.{name}={WECHAT} --env {env}`; add \"{USERS}\" if pages call it, and then make it check SOURCE; also add each function that calls it for a user",
        declaration(name, [WECHAT])
    );
    Issue::new("callers_unconfirmed", problem, fix).about(name)
}

fn of_undeclared_receiver(name: &str) -> Issue {
    let problem = format!("a payment notice or a pushed message has reached `{name}`, which users can call too");
    let fix = format!(
        "list the function that calls it as its `callers` in yunbase.json, and deploy; add \"{USERS}\" only if it is safe for any user to call it"
    );
    Issue::new("callers_missing", problem, fix).about(name)
}

fn of_openid_reader(env: &str, name: &str) -> Issue {
    let problem = format!("function `{name}` reads OPENID, but users who have none can call it");
    let fix = format!(
        "run `yunbase policy set \"invoke.{name}=auth.loginType == 'WECHAT'\" --env {env}`; if it handles such users, set its variable `OPENID_OPTIONAL` to true"
    );
    Issue::new("openid_function_open", problem, fix).about(name)
}

fn of_context_loser(name: &str, library: &str) -> Issue {
    let problem =
        format!("function `{name}` can run as the wrong user, because `{library}` mixes up calls that overlap");
    Issue::new("concurrency_unsafe", problem, "set its `concurrency` to 1").about(name)
}

fn of_late_timer(name: String) -> Issue {
    let problem = format!(
        "work that function `{name}` did not await ran during a later call, and may have used the module variables of that call"
    );
    let fix =
        "await that work or clear its timer, and deploy again; the function's log has a warning in each affected call";
    Issue::new("late_timer", problem, fix).about(name)
}
