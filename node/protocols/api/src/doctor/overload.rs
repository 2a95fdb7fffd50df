//! Reports the nodes and functions that have recently refused requests for overload, and the settings that would help.

use std::collections::BTreeSet;

use yunbase_auth::operators::access::Access;
use yunbase_base::clock::now_ms;
use yunbase_base::policy::names::{AUTO_INDEXES, SHARED_WORKERS};
use yunbase_base::roles::{Action, Place};
use yunbase_cluster::node_report::Issue;
use yunbase_functions::Holder;
use yunbase_insight::overloads;
use yunbase_protocol::proto::Finding;

use super::{DoctorService, finding};

const HOUR_MS: i64 = 3_600_000;

pub(super) async fn check(doctor: &DoctorService, access: &Access) -> Vec<Finding> {
    let map = doctor.map.get();
    let is_shown =
        |env: &str| map.environments.contains_key(env) && access.allows(Action::SchemaView, Place::Environment(env));
    let (mut findings, mut settings) = (Vec::new(), BTreeSet::new());
    let held = doctor.functions.held().list();
    for (env, name, holder) in held.iter().filter(|(env, ..)| is_shown(env)) {
        findings.push(finding(of_holder(name, *holder), 0, env));
        settings.extend((*holder == Holder::Work).then(|| (env.clone(), SHARED_WORKERS)));
    }
    for event in overloads::of_cluster(&doctor.recorder, &doctor.others, now_ms() - HOUR_MS).await {
        let (env, name) = (event.env.as_str(), event.detail.as_str());
        let issue = if env.is_empty() && access.allows(Action::ClusterView, Place::Cluster) {
            let problem = "the node was overloaded within the last hour, and refused some requests";
            for env in map.environments.keys().filter(|env| is_shown(env)) {
                settings.extend([SHARED_WORKERS, AUTO_INDEXES].map(|name| (env.clone(), name)));
            }
            Issue::new("node_overloaded", problem, "add cores or nodes")
        } else if is_shown(env) && !held.iter().any(|one| one.0 == env && one.1 == name) {
            settings.insert((env.to_owned(), SHARED_WORKERS));
            let problem = format!("the function `{name}` got more calls than it could serve within the last hour");
            let fix = "make it faster, or add nodes";
            Issue::new("function_overloaded", problem, fix).about(name)
        } else {
            continue;
        };
        findings.push(finding(issue, event.node, env));
    }
    for (env, name) in settings {
        if !doctor.map.policy(&env).unwrap_or_default().allows(name) {
            let problem = format!("requests were refused for overload, and `{name}` is off");
            let fix = format!("run `yunbase policy set {name}=true --env {env}`");
            let issue = Issue::new("capacity_setting_off", problem, fix).about(name);
            findings.push(finding(issue, 0, &env));
        }
    }
    findings
}

fn of_holder(name: &str, holder: Holder) -> Issue {
    let problem = |cause| {
        format!(
            "calls of function `{name}` were refused within the last hour, while its instances were occupied by {cause}"
        )
    };
    let issue = match holder {
        Holder::Work => Issue::new(
            "held_by_work",
            problem("work or timers that earlier calls did not await"),
            "finish or cancel that work before returning",
        ),
        Holder::Connection => Issue::new(
            "held_by_connection",
            problem("a connection, child process or thread that earlier calls left open"),
            "close it, or await every reply and set `context.callbackWaitsForEmptyEventLoop = false` in the handler",
        ),
    };
    issue.about(name)
}
