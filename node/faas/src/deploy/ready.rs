//! Prepares the nodes for a version before it goes live, and notifies them when it does.

use std::time::{Duration, Instant};

use yunbase_base::call::Failure;
use yunbase_base::system_store::Scope;
use yunbase_functions::Reason;
use yunbase_net::peer_proto::PrepareFunctionsResponse;

use super::{Deployer, Live, refused};
use crate::peer_client::Prepared;
use crate::record::{FUNCTIONS, FunctionRecord};
use crate::registry::worker_prefix;

/// How long a version may take to be loaded.
const LOAD_MAX: Duration = Duration::from_secs(20);
/// Bytes of a refusal. It travels percent-encoded in a gRPC header, and clients accept 16 KiB of headers.
const REFUSAL_BYTES_MAX: usize = 4 << 10;

impl Deployer {
    /// Waits until calls of every node run what is live now.
    pub(super) async fn settle(&self, scope: &Scope, names: &[String]) {
        let here = self.settle_here(&scope.env, names);
        let (here, ()) = tokio::join!(here, self.0.others.settle(&scope.env, names));
        if let Err(failure) = here {
            tracing::debug!(%failure, "failed to refresh the live function versions");
        }
    }

    /// Waits until this node's replica has what is live now, and lets workers of other versions go.
    pub(crate) async fn settle_here(&self, env: &str, names: &[String]) -> Result<(), Failure> {
        let scope = scope_of(env);
        for name in names {
            // Linearizable, so this node's replica has it when this has been answered.
            let found = self
                .0
                .store
                .get::<FunctionRecord>(&scope, FUNCTIONS, name)
                .await?;
            let live = match found {
                Some(_) => Some(
                    self.0
                        .registry
                        .find(&scope, name, None)
                        .await?
                        .worker
                        .id
                        .clone(),
                ),
                None => None,
            };
            if let Some(runner) = self.0.engine.started() {
                let prefix = worker_prefix(env, name);
                runner.retire(|version| {
                    version.id.starts_with(&prefix) && Some(&version.id) != live.as_ref()
                });
            }
        }
        Ok(())
    }

    /// Has every node get ready; refuses what cannot be loaded.
    pub(super) async fn prepare(
        &self,
        scope: &Scope,
        lives: &[Live],
    ) -> Result<Vec<String>, Failure> {
        let prepared = lives.iter().map(|live| Prepared {
            function: live.function.clone(),
            version: live.version.clone(),
        });
        let prepared: Vec<Prepared> = prepared.collect();
        let here = self.prepare_here(&scope.env, &prepared).await;
        if !here.refusals.is_empty() {
            return Err(refusal(&here.refusals));
        }
        let mut others = self.0.others.prepare(&scope.env, &prepared).await;
        others.refusals.sort();
        others.refusals.dedup();
        if !others.refusals.is_empty() {
            return Err(refusal(&others.refusals));
        }
        let mut warnings = here.warnings;
        warnings.extend(others.warnings);
        warnings.dedup();
        Ok(warnings)
    }

    /// Fetches and loads versions on this node.
    pub(crate) async fn prepare_here(
        &self,
        env: &str,
        functions: &[Prepared],
    ) -> PrepareFunctionsResponse {
        let mut said = PrepareFunctionsResponse::default();
        let runner = match self.0.engine.runner().await {
            Ok(runner) => runner,
            Err(why) => {
                said.warnings
                    .push(format!("a node cannot run functions: {why}"));
                return said;
            }
        };
        for Prepared { function, version } in functions {
            let name = &function.name;
            let runnable = async {
                self.0.packages.ready(version).await?;
                self.0.registry.make(env, function, version.clone())
            };
            let runnable = match runnable.await {
                Ok(runnable) => runnable,
                Err(failure) => {
                    said.warnings
                        .push(format!("`{name}` is not ready: {failure}"));
                    continue;
                }
            };
            let loaded = runner
                .prepare(&runnable.worker, Instant::now() + LOAD_MAX)
                .await;
            match loaded.map_err(|error| error.reason) {
                Ok(()) => {}
                Err(reason @ (Reason::NotLoaded(_) | Reason::OutOfMemory(_))) => {
                    said.refusals.push(format!("function `{name}`: {reason}"));
                }
                Err(reason) => said
                    .warnings
                    .push(format!("`{name}` is not loaded yet: {reason}")),
            }
        }
        said
    }
}

fn refusal(reasons: &[String]) -> Failure {
    let mut message = reasons.join("; ");
    if message.len() > REFUSAL_BYTES_MAX {
        message.truncate(message.floor_char_boundary(REFUSAL_BYTES_MAX));
        message.push('…');
    }
    refused(message)
}

fn scope_of(env: &str) -> Scope {
    Scope {
        env: env.to_owned(),
        request_id: "functions".to_owned(),
    }
}
