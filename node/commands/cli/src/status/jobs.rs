//! The background jobs in `yunbase status`.

use serde_json::{Value, json};
use tonic::Status;
use yunbase_server_proto::jobs_client::JobsClient;
use yunbase_server_proto::{ListJobsRequest, NodeJobs};

use crate::management::Management;
use crate::output::line;

/// The jobs of the nodes that have reported them.
pub(super) struct Jobs(Vec<NodeJobs>);

impl Jobs {
    pub(super) fn fetch(management: &Management) -> impl Future<Output = Result<Self, Status>> + use<> {
        let request = management.signed("Jobs/ListJobs", ListJobsRequest {});
        let mut client = JobsClient::new(management.channel());
        async move { Ok(Self(client.list_jobs(request?).await?.into_inner().nodes)) }
    }

    /// The rest of the status is useful without the jobs.
    pub(super) fn or_none(fetched: Result<Self, Status>) -> Self {
        fetched.unwrap_or_else(|status| {
            eprintln!("warning: cannot list the background jobs: {}", status.message());
            Self(Vec::new())
        })
    }

    pub(super) fn any_failing(&self) -> bool {
        self.0.iter().flat_map(|node| &node.jobs).any(|job| job.failing)
    }

    pub(super) fn to_json(&self, node: u64) -> Option<Vec<Value>> {
        let jobs = self.0.iter().find(|one| one.node == node)?.jobs.iter();
        let jobs = jobs.map(|job| {
            json!({
                "name": job.name, "state": job.state, "state_age_s": job.state_age_s,
                "critical": job.critical, "failures": job.failures, "failing": job.failing,
                "last_error": job.last_error,
            })
        });
        Some(jobs.collect())
    }

    pub(super) fn print(&self, lists_all: bool) {
        if self.0.is_empty() {
            return;
        }
        line("\nNODE   JOBS  RUNNING  FAILURES");
        for NodeJobs { node, jobs } in &self.0 {
            let running = jobs.iter().filter(|job| job.state == "running").count();
            let (count, failures) = (jobs.len(), jobs.iter().map(|job| job.failures).sum::<u64>());
            line(format_args!("{node:<5} {count:>5} {running:>8} {failures:>9}"));
            for job in jobs.iter().filter(|job| lists_all || job.failures > 0 || job.last_error.is_some()) {
                let history = match (job.failures, job.failing) {
                    (0, _) => String::new(),
                    (1, _) => ", failed once".to_owned(),
                    (count, false) => format!(", failed {count} times"),
                    (count, true) => format!(", keeps failing ({count} times); see the node's log"),
                };
                line(format_args!("      {}: {}{history}", job.name, job.state));
                if let Some(error) = &job.last_error {
                    let error = error.replace(char::is_control, " ");
                    line(format_args!("        last pass: {error}"));
                }
            }
        }
    }
}
