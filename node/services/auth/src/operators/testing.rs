//! Test fixtures: the operators of any number of nodes over one database.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::sync::Arc;
use std::time::Duration;

use yunbase_base::audit::record::{AuditRecord, Origin};
use yunbase_base::call::Execute;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::roles::{Grant, Role};
use yunbase_base::testing::Fixture;

use super::{OperatorLimits, Operators, SignedIn};
use crate::audit::Audit;
use crate::audit::read::AuditQuery;
use crate::testing::auth_node;

pub const PASSWORD: &str = "correct horse battery";

/// Operators as one node of the test fixture sees them.
pub fn node(bed: &Arc<Fixture>) -> Arc<Operators> {
    let execute: Arc<dyn Execute> = bed.clone();
    let timeout = Duration::from_secs(5);
    Arc::new(Operators::new(
        ClusterStore::new(execute.clone(), timeout),
        Arc::new(auth_node(bed)),
        Arc::new(Audit::new(execute, bed.clone())),
        bed.clone(),
        OperatorLimits::default(),
        timeout,
    ))
}

pub fn origin() -> Origin {
    Origin { by: "key:test".to_owned(), from: "192.0.2.7".to_owned(), request_id: "r".to_owned() }
}

pub fn grant(role: Role, env: Option<&str>) -> Grant {
    Grant { role, env: env.map(str::to_owned) }
}

impl Operators {
    /// Adds an operator with [`PASSWORD`].
    pub async fn newcomer(&self, bed: &Fixture, name: &str, grants: Vec<Grant>) {
        self.add(&origin(), &bed.map(), name, PASSWORD, grants).await.unwrap();
    }

    /// Signs one in.
    pub async fn enter(&self, name: &str) -> SignedIn {
        let address = "192.0.2.7".parse().ok();
        self.sign_in(&origin(), address, name, PASSWORD).await.unwrap()
    }

    /// The log of the cluster.
    pub async fn log(&self) -> Vec<AuditRecord> {
        let query = AuditQuery { limit: 1000, ..AuditQuery::default() };
        self.audit().read(CLUSTER_ENV, &query).await.unwrap()
    }

    /// The log in short: who, what, to what, with what outcome.
    pub async fn told(&self) -> Vec<String> {
        let told = |entry: AuditRecord| format!("{} {} {} {}", entry.by, entry.action, entry.target, entry.outcome);
        self.log().await.into_iter().map(told).collect()
    }
}
