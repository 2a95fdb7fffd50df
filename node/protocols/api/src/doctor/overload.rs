//! Reports the nodes and functions that have recently refused requests for overload.

use yunbase_auth::operators::access::Access;
use yunbase_base::clock::now_ms;
use yunbase_base::roles::{Action, Place};
use yunbase_cluster::node_report::Issue;
use yunbase_insight::overloads;
use yunbase_protocol::proto::Finding;

use super::{DoctorService, finding};

const HOUR_MS: i64 = 3_600_000;

pub(super) async fn check(doctor: &DoctorService, access: &Access) -> Vec<Finding> {
    let mut findings = Vec::new();
    for event in overloads::of_cluster(&doctor.recorder, &doctor.others, now_ms() - HOUR_MS).await {
        let (env, name) = (event.env.as_str(), event.detail.as_str());
        let issue = if env.is_empty() && access.allows(Action::ClusterView, Place::Cluster) {
            let problem = "the node was overloaded within the last hour, and refused some requests";
            let fix = "turn on `shared_workers` and `auto_indexes`, or add cores or nodes";
            Issue::new("node_overloaded", problem, fix)
        } else if !env.is_empty() && access.allows(Action::SchemaView, Place::Environment(env)) {
            let problem = format!(
                "the function `{name}` got more calls than it could serve within the last hour"
            );
            let fix = "make it faster, turn on `shared_workers`, or add nodes";
            Issue::new("function_overloaded", problem, fix).about(name)
        } else {
            continue;
        };
        findings.push(finding(issue, event.node, env));
    }
    findings
}
