//! Source access for users without a package: reads the files of a version, and creates versions from edits or a zip file.

use std::collections::BTreeMap;

use yunbase_base::call::Failure;
use yunbase_base::collections::VERSIONS;
use yunbase_base::failure_kind::{FailureKind, LoadFault};
use yunbase_base::system_store::Scope;
use yunbase_protocol::proto;
use yunbase_workers::package::SourceFiles;

use super::{Code, Deployer, Deployment, Live, Package, Warnings, about};
use crate::config::{check_name, config_of};
use crate::packages::NewCode;
use crate::record::VersionRecord;
use crate::registry::{no_function, no_version, version_id};

/// How many missing dependencies to list, and characters per name.
const NAMED_MAX: usize = 5;
const NAME_SHOWN_MAX: usize = 60;

/// A deployment from uploaded source.
#[derive(Debug)]
pub(crate) struct SourceDeployment {
    pub(crate) name: String,
    /// `None` keeps the code.
    pub(crate) code: Option<NewCode>,
    /// `None` keeps the live settings.
    pub(crate) config: Option<proto::FunctionConfig>,
    /// See [`Deployment`].
    pub(crate) base: i64,
    /// See [`Deployment`].
    pub(crate) force: bool,
}

impl Deployer {
    /// The number and the files of a version; 0 = the live one.
    pub(crate) async fn source(&self, scope: &Scope, name: &str, number: i64) -> Result<(i64, SourceFiles), Failure> {
        let live = self.live(scope, name).await?;
        let (_, mut version) = live.ok_or_else(|| no_function(name))?;
        if number != 0 && number != version.number {
            let id = version_id(name, number);
            let found = self.0.store.get::<VersionRecord>(scope, VERSIONS, &id);
            let found = found.await?;
            version = found.ok_or_else(|| no_version(name, &number.to_string()))?.record;
        }
        Ok((version.number, self.0.packages.source(&version).await?))
    }

    /// Builds and activates a version from uploaded source; returns it with any warnings.
    pub(crate) async fn deploy_source(
        &self,
        scope: &Scope,
        request: SourceDeployment,
        by: &str,
    ) -> Result<(Live, Warnings), Failure> {
        check_name(&request.name)?;
        let live = self.live(scope, &request.name).await?;
        let (function, version) = live.unzip();
        let config = match (request.config, &version) {
            (None, Some(version)) => version.config.clone(),
            (config, _) => config_of(&request.name, config.unwrap_or_default())?,
        };
        let mut deployment = Deployment {
            name: request.name,
            code: Code::Live,
            config,
            variables: BTreeMap::new(),
            replaces_variables: false,
            base: request.base,
            force: request.force,
        };
        // Fail early; the deploy checks again.
        self.check_base(scope, &deployment, function.as_ref()).await?;
        // From here on, check even a forced deployment: it would discard a version activated in the meantime.
        deployment.base = function.map_or(0, |function| function.record.version);
        deployment.force = false;
        let made = match request.code {
            Some(code) => {
                let packages = &self.0.packages;
                let module = &deployment.config.module;
                let made = packages.make(code, version.as_ref(), module).await;
                Some(made.map_err(|failure| about(&deployment.name, failure))?)
            }
            None => None,
        };
        let mut missing = Vec::new();
        if let Some(made) = &made {
            missing.clone_from(&made.missing);
            deployment.code = Code::Made(Package {
                content: made.stored.content.clone(),
                bytes: made.stored.bytes,
                summary: made.summary.clone(),
            });
        }
        let deployed = self.deploy(scope, vec![deployment], by, false).await;
        // Up to this point the cluster has retained the package for its creator.
        drop(made);
        let (mut lives, mut warnings) = deployed.map_err(|failure| explained(failure, &missing))?;
        warnings.texts.extend(lacking(&missing));
        // One was deployed.
        Ok((lives.remove(0), warnings))
    }
}

/// The warning about dependencies missing from a package.
fn lacking(missing: &[String]) -> Option<String> {
    let shown = missing.iter().take(NAMED_MAX).map(|name| {
        let plain = name.chars().filter(|c| !c.is_control());
        format!("`{}`", plain.take(NAME_SHOWN_MAX).collect::<String>())
    });
    let shown: Vec<String> = shown.collect();
    let more = match missing.len().saturating_sub(NAMED_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    (!missing.is_empty()).then(|| {
        format!(
            "package.json lists {}{more}, missing in node_modules; use `yunbase fn deploy` to install dependencies",
            shown.join(", ")
        )
    })
}

/// Adds advice to a load failure caused by a missing dependency.
fn explained(failure: Failure, missing: &[String]) -> Failure {
    let Some(FailureKind::FunctionsRefused(functions)) = failure.kind() else {
        return failure;
    };
    let is_reason = functions.iter().any(|function| match &function.fault {
        // The import may have a subpath.
        Some(LoadFault::PackageMissing(imported)) => missing.iter().any(|name| {
            imported.strip_prefix(name.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        }),
        _ => false,
    });
    match lacking(missing) {
        Some(lacking) if is_reason => {
            let message = format!("{}. {lacking}", failure.message);
            Failure { message, ..failure }
        }
        _ => failure,
    }
}

#[cfg(test)]
mod tests;
