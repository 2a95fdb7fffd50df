//! A single-node fixture for tests of deployments and endpoints, with real documents and packages but no workers.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tempfile::TempDir;
use tokio::net::TcpStream;
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::Operators;
use yunbase_base::call::Failure;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_base::testing::{ENV, Fixture as Documents};
use yunbase_files::testing::Stage;
use yunbase_insight::Recorder;
use yunbase_workers::Gateway;
use yunbase_workers::limits::RunnerLimits;
use yunbase_workers::sandbox::Isolation;

use crate::calls::{self, Calls};
use crate::conversion::{Conversions, Evidence};
use crate::deploy::{self, Deployer};
use crate::engine::{Engine, EngineOptions};
use crate::identity::Identities;
use crate::in_use::InUse;
use crate::logs::CallLog;
use crate::metrics::CallMetrics;
use crate::packages::Packages;
use crate::peer_client::PeerClient;
use crate::permissions::Permissions;
use crate::registry::Registry;
use crate::runs::Runs;
use crate::secrets::Secrets;
use crate::sharing::Sharing;
use crate::{FunctionService, store};

#[derive(Debug)]
struct Nobody;

impl Gateway for Nobody {
    fn serve(&self, _connection: TcpStream) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// A node.
pub struct Kit {
    pub documents: Arc<Documents>,
    pub store: SystemStore,
    pub deployer: Deployer,
    pub stage: Stage,
    pub folder: TempDir,
    calls: Calls,
}

pub fn scope() -> Scope {
    Stage::scope(ENV)
}

impl Kit {
    pub async fn new() -> Self {
        Self::over(Stage::new().await, Documents::new()).await
    }

    /// Functions whose packages are in `stage` and whose records are in `documents`.
    pub async fn over(stage: Stage, documents: Arc<Documents>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let options = EngineOptions {
            node: PathBuf::new(),
            runtime: PathBuf::new(),
            folder: folder.path().join("functions"),
            isolation_min: Isolation::None,
            limits: RunnerLimits::default(),
            allowed_networks: Vec::new(),
        };
        let permissions = Permissions::new(options.packages());
        let packages = Packages::open(stage.door.files.clone(), options.packages(), options.isolation_min).unwrap();
        let engine = Engine::new(options, SharedMap::default(), Arc::new(Nobody));
        engine.stop(Instant::now()).await;
        let store = store::open(documents.clone(), Duration::from_secs(5));
        let secrets = Secrets::fixed([1; 32]);
        let registry = Registry::new(store.clone(), secrets.clone(), Arc::new(|_: &str| true));
        let nobody = |_: u64| Err("there is one node".to_owned());
        let others = Arc::new(PeerClient::new(1, SharedMap::default(), Arc::new(nobody)));
        let start = |_: String| -> BoxFuture<'static, Result<String, Failure>> {
            Box::pin(std::future::ready(Ok(String::new())))
        };
        let keys = FunctionKeys::fixed([2; 32]);
        let log = CallLog::new(store.clone(), documents.clone(), 1);
        let hosts = crate::hosts::Hosts(Arc::new(crate::hosts::Parts {
            map: SharedMap::default(),
            keys: keys.clone(),
            permissions: permissions.clone(),
            log: log.clone(),
            clock: documents.clone(),
            node: 1,
        }));
        let sharing = Sharing::new(SharedMap::default(), packages.clone(), engine.clone());
        let deployer = Deployer::new(deploy::Parts {
            map: documents.map(),
            hosts: hosts.clone(),
            registry: registry.clone(),
            store: store.clone(),
            packages: packages.clone(),
            engine: engine.clone(),
            sharing: sharing.clone(),
            secrets,
            others: others.clone(),
            position: Arc::new(start),
            clock: documents.clone(),
        });
        let evidence = Evidence {
            store: store.clone(),
            registry: registry.clone(),
            packages: packages.clone(),
            deployer: deployer.clone(),
        };
        let conversions = Conversions::new(
            (1, documents.map()),
            (documents.clone(), Duration::from_secs(5)),
            documents.clone(),
            evidence,
        );
        let calls = Calls::new(calls::Parts {
            sharing,
            in_use: InUse::open(folder.path().join("in-use")),
            hosts,
            registry,
            packages: packages.clone(),
            engine: engine.clone(),
            delayed: crate::delayed::Intake { store: store.clone(), keys: keys.clone(), clock: documents.clone() },
            identities: Identities::new(keys, permissions, None, documents.clone()),
            runs: Runs::new(store.clone(), documents.clone(), 1),
            fences: crate::fences::Fences::new(store.clone(), Arc::new(|| false)),
            drain: Arc::default(),
            map: SharedMap::default(),
            log,
            refusals: calls::Refusals::default(),
            lines: calls::Lines::default(),
            metrics: CallMetrics::default(),
            recorder: Arc::new(Recorder::new(1)),
            others: others.clone(),
            clock: documents.clone(),
            node: 1,
            receivers: crate::access::Receivers::new(store.clone()),
            conversions,
            admission: std::sync::OnceLock::new(),
        });
        Self { documents, store, deployer, stage, folder, calls }
    }

    #[cfg(test)]
    pub(crate) fn registry(&self) -> &Registry {
        &self.calls.parts().registry
    }

    #[cfg(test)]
    pub(crate) fn conversions(&self) -> &Arc<Conversions> {
        &self.calls.parts().conversions
    }

    #[cfg(test)]
    pub(crate) fn declarations(&self) -> crate::access::DeployedFunctions {
        crate::access::DeployedFunctions { calls: self.calls.clone(), deployer: self.deployer.clone() }
    }

    /// The node's gRPC service, which authenticates these operators.
    pub fn service(&self, operators: Arc<Operators>) -> FunctionService {
        let authenticator = Authenticator::new(Arc::new(self.documents.map()), operators);
        FunctionService::new(self.calls.clone(), self.deployer.clone(), authenticator)
    }
}
