//! The gRPC service `Doctor`: what is unsafe or misconfigured, each with its fix. It changes nothing.
//!
//! Each node checks its own configuration when it starts (`NodeReport`). The submodules and the backups check the rest.

mod background;
mod cluster;
mod disks;
pub mod echo;
mod environment;
mod functions;
mod overload;
mod payments;
mod public_url;
mod sign_ins;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::access::Access;
use yunbase_base::call::Failure;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::cluster::url::ClusterUrl;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::SystemStore;
use yunbase_functions::NodeFunctions;
use yunbase_insight::{InsightPeers, Recorder, space};
use yunbase_net::status::status_of;
use yunbase_policy::Enforcer;
use yunbase_protocol::proto::doctor_server::{Doctor, DoctorServer};
use yunbase_protocol::proto::{DiagnoseRequest, DiagnoseResponse, Finding};
use yunbase_wechat::Wechat;

use yunbase_backups::LocalCluster;
use yunbase_cluster::inspect::settled_status;
use yunbase_cluster::node_report::{Issue, reports_of};
use yunbase_cluster::peer::PeerCalls;

/// The shortest secret of a key that is not reported as guessable, and that a new cluster accepts.
pub const SECRET_BYTES_MIN: usize = 16;

/// The service.
pub struct DoctorService {
    /// Checks the backups.
    pub backups: Arc<LocalCluster>,
    /// Reports the payments.
    pub wechat: Arc<Wechat>,
    /// Describes the functions.
    pub functions: NodeFunctions,
    /// Evaluates invoke rules.
    pub enforcer: Arc<Enforcer>,
    /// The cluster's documents.
    pub cluster: ClusterStore,
    /// The documents of environments.
    pub environments: SystemStore,
    /// The cluster map.
    pub map: SharedMap,
    /// Reaches the members.
    pub peers: Arc<PeerCalls>,
    /// Has this node's disk use.
    pub recorder: Arc<Recorder>,
    /// Asks the other nodes for theirs.
    pub others: InsightPeers,
    /// Admits callers.
    pub authenticator: Authenticator,
    /// The cluster's `public_url`.
    pub public_url: ClusterUrl,
    /// Whether this node terminates TLS.
    pub has_certificate: bool,
    /// What is currently wrong with the TLS certificate of this node.
    pub certificate: Box<dyn Fn() -> Option<Issue> + Send + Sync>,
    /// The copies of discarded replicas, each with its node and its folder.
    pub discarded: Box<dyn Fn() -> Vec<(u64, String)> + Send + Sync>,
}

fn finding(issue: Issue, node: u64, env: &str) -> Finding {
    Finding {
        check: issue.check,
        node,
        env: env.to_owned(),
        subject: issue.subject,
        problem: issue.problem,
        fix: issue.fix,
    }
}

impl DoctorService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> DoctorServer<Self> {
        DoctorServer::new(self)
    }

    async fn findings(&self, access: &Access) -> Result<Vec<Finding>, Failure> {
        if access.allows(Action::ClusterView, Place::Cluster) {
            // The node may have only just started, or its host may have been fixed since.
            self.functions.probe_host().await;
        }
        let map = self.map.get();
        let status = settled_status(&map, self.map.fitness(), || self.peers.inspect_all()).await;
        let mut findings = Vec::new();
        if access.allows(Action::ClusterView, Place::Cluster) || !status.healthy {
            findings.extend(cluster::of_status(&status));
        }
        if access.allows(Action::ClusterView, Place::Cluster) {
            for space in space::of_cluster(&self.recorder, &self.others).await {
                let issues = space.disks.iter().filter_map(disks::check);
                findings.extend(issues.map(|issue| finding(issue, space.node, "")));
            }
            for (node, folder) in (self.discarded)() {
                findings.push(finding(cluster::of_discarded(&folder), node, ""));
            }
        }
        // Without a quorum nothing else can be read.
        if !status.healthy {
            return Ok(findings);
        }
        if access.allows(Action::ClusterView, Place::Cluster) {
            let reports = reports_of(&self.cluster, map.nodes.keys()).await?;
            let issues = cluster::of_secrets(&self.cluster, &self.map, &reports).await?;
            let upgrade = cluster::of_levels(&self.map, &reports);
            let issues = issues.into_iter().chain(upgrade).chain((self.certificate)());
            findings.extend(issues.map(|issue| finding(issue, 0, "")));
            for (node, report) in reports {
                // A node judges its own configuration, before it knows the URL of the other members.
                let own = map.nodes.get(&node).and_then(|record| record.public_url.as_deref());
                let url = ClusterUrl::new(own, node, &self.map).get();
                let issues = report.issues.into_iter().filter(|issue| match issue.check.as_str() {
                    "no_public_url" => url.is_none(),
                    "no_https" => !url.as_ref().is_some_and(|url| url.starts_with("https://")),
                    _ => true,
                });
                findings.extend(issues.map(|issue| finding(issue, node, "")));
            }
        }
        // Like the schedule itself, the repository is shown to owners only.
        if access.allows(Action::ClusterChange, Place::Cluster) {
            for (env, issue) in self.backups.diagnose().await? {
                findings.push(finding(issue, 0, if env == CLUSTER_ENV { "" } else { &env }));
            }
        }
        if access.allows(Action::FunctionRead, Place::Cluster) {
            findings.extend(Box::pin(sign_ins::check(self)).await.into_iter().map(|issue| finding(issue, 0, "")));
        }
        findings.extend(overload::check(self, access).await);
        for env in map.environments.keys() {
            if access.allows(Action::SchemaView, Place::Environment(env)) {
                let policy = self.map.policy(env).unwrap_or_default();
                let mut issues = environment::of_policy(env, &policy);
                issues.extend(environment::of_rules(&self.environments, env, &policy).await?);
                issues.extend(environment::of_browser_keys(&self.environments, &self.map, env).await?);
                if access.allows(Action::UserView, Place::Environment(env)) {
                    issues.extend(environment::of_erasures(&self.environments, env).await?);
                }
                issues.extend(functions::check(self, env, &policy).await);
                issues.extend(background::check(self, env).await?);
                findings.extend(issues.into_iter().map(|issue| finding(issue, 0, env)));
            }
        }
        for (env, status) in self.wechat.payment_status().await {
            if access.allows(Action::SchemaView, Place::Environment(&env)) {
                let issues = payments::check(&env, status);
                findings.extend(issues.into_iter().map(|issue| finding(issue, 0, &env)));
            }
        }
        Ok(findings)
    }
}

impl Doctor for DoctorService {
    async fn diagnose(&self, request: Request<DiagnoseRequest>) -> Result<Response<DiagnoseResponse>, Status> {
        let (method, action) = ("/yunbase.v1.Doctor/Diagnose", Action::ClusterView);
        let authorized = self.authenticator.authorize(&request, method, action, Place::Anywhere);
        let (admitted, origin) = authorized.await?;
        self.authenticator.catch_up().await;
        let may_view = admitted.access.allows(Action::ClusterView, Place::Cluster);
        let url = self.public_url.get().filter(|_| may_view);
        let (findings, issues) = tokio::join!(
            self.findings(&admitted.access),
            Box::pin(public_url::check(url.as_deref(), self.has_certificate)),
        );
        let mut findings = findings.map_err(|failure| status_of(failure, &origin.request_id))?;
        findings.extend(issues.into_iter().map(|issue| finding(issue, 0, "")));
        Ok(Response::new(DiagnoseResponse { findings }))
    }
}
