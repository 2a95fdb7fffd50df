//! Checks of one environment's functions: who can call those that were written for other callers, and whether timers run.

use bson::{RawDocumentBuf, rawdoc};
use yunbase_auth::records::{IDENTITIES, TICKET_KEYS};
use yunbase_base::call::{Failure, LoginType, ReadLevel};
use yunbase_base::collections::SESSIONS;
use yunbase_base::policy::callers::{USERS, WECHAT, declaration};
use yunbase_base::policy::{INVOKE_PREFIX, Policy, names};
use yunbase_base::system_store::Scope;
use yunbase_cluster::node_report::Issue;
use yunbase_docdb_core::op::FindOp;
use yunbase_functions::{Handler, TimerAhead};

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
        // An invoke rule does not settle these two, because it does not apply to nested calls.
        issues.extend(exposure.is_undeclared_receiver.then(|| of_undeclared_receiver(name)));
        issues.extend(exposure.is_open_by_mention.then(|| of_mention(name)));
        let is_indirect = exposure.serves_callback || !exposure.relays_to.is_empty();
        if is_indirect && doctor.enforcer.admits_any(scope, rule, &users).await? {
            issues.extend(exposure.serves_callback.then(|| of_callee(env, name)));
            issues.extend(exposure.relays_to.first().map(|to| of_relay(name, to)));
        }
        let is_default = !setting.starts_with(INVOKE_PREFIX);
        if let Some(handler) = exposure.handler
            && (is_default || handler != Handler::CodeSender)
            && doctor.enforcer.admits_any(scope, rule, &users).await?
        {
            issues.push(of_handler(env, name, handler));
        } else if is_default && exposure.reads_openid && doctor.enforcer.admits_any(scope, rule, &others).await? {
            issues.push(of_openid_reader(env, name));
        }
    }
    let timers = doctor.functions.timers_ahead(scope).await?;
    issues.extend(timers.iter().map(of_timer));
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

/// The first advice must not break an app whose pages call the function too.
fn of_handler(env: &str, name: &str, handler: Handler) -> Issue {
    let declare = |source: &str| {
        format!(
            "if pages call it, trust an event only if SOURCE is `{source}`, and put {} into `functions` of yunbase.json; otherwise list only \"{WECHAT}\"; then deploy",
            declaration(name, [USERS, WECHAT])
        )
    };
    let (check, role, fix) = match handler {
        Handler::CodeSender => (
            "code_sender_open",
            "code sender",
            format!(
                "run `yunbase policy set invoke.{name}=false --env {env}`; if it checks SOURCE, give it a rule of its own"
            ),
        ),
        Handler::Push => ("push_handler_open", "push handler", declare("wx_push")),
        Handler::Payment => ("pay_callback_open", "payment callback", declare("wx_paycallback")),
    };
    let problem = format!("users can call the {role} `{name}` with a forged event");
    Issue::new(check, problem, fix).about(name)
}

fn of_undeclared_receiver(name: &str) -> Issue {
    let problem = format!("a payment notice or a pushed message has reached `{name}`, which users can call too");
    let fix = format!(
        "list the function that calls it as its `callers` in yunbase.json, and deploy; add \"{USERS}\" only if it is safe for any user to call it"
    );
    Issue::new("callers_missing", problem, fix).about(name)
}

fn of_mention(name: &str) -> Issue {
    let problem = format!(
        "`{name}` receives WeChat's events, and is open to users only since its code mentions SOURCE, which does not show that it checks it"
    );
    let line = declaration(name, [WECHAT]);
    let fix = format!("put {line} into `functions` of yunbase.json, with \"{USERS}\" if pages call it, and deploy");
    Issue::new("source_only_mentioned", problem, fix).about(name)
}

fn of_callee(env: &str, name: &str) -> Issue {
    let problem = format!("users can call `{name}`, to which a payment callback hands work");
    let fix = format!(
        "run `yunbase policy set invoke.{name}=false --env {env}`; if users need it, do that work only if SOURCE begins with `wx_paycallback`"
    );
    Issue::new("pay_callee_open", problem, fix).about(name)
}

fn of_relay(name: &str, handler: &str) -> Issue {
    let problem =
        format!("function `{name}` may pass a user's event to `{handler}`, which takes it for one from WeChat");
    let fix = format!(
        "put {} into `functions` of yunbase.json, with its other callers, and deploy",
        declaration(handler, [WECHAT])
    );
    Issue::new("callback_relayed", problem, fix).about(name)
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
    let fix = "await that work or clear its timer, and deploy again; for replies on connections, turn on the policy setting `hold_connections`; the function's log has a warning in each affected call";
    Issue::new("late_timer", problem, fix).about(name)
}

fn of_timer(ahead: &TimerAhead) -> Issue {
    let (name, timer) = (&ahead.function, &ahead.timer);
    let due = bson::DateTime::from_millis(ahead.due_ms);
    let due = due.try_to_rfc3339_string().unwrap_or_default();
    let problem =
        format!("timer `{timer}` of function `{name}` does not run before {due}, because the clock was ahead");
    let fix = "check the clock, then deploy the function again";
    Issue::new("timer_ahead", problem, fix).about(name)
}
