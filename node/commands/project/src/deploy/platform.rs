//! The platform for which npm installs: that of the nodes, whatever this machine has.

use std::path::Path;

use serde_json::Value;
use yunbase_base::functions::platform::{PLATFORM_HEADER, Platform};
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::function_headers;
use yunbase_cli::say;

use super::lenient_json;
use super::package_cache::packages;

/// One of these is in the name of a package that holds the binaries of another package for one platform.
const SYSTEMS: [&str; 3] = ["linux", "darwin", "win32"];

/// Asks the cluster.
pub(super) async fn of(environment: &Environment) -> Result<Platform, CliError> {
    let reported = function_headers::read(environment, PLATFORM_HEADER).await?;
    reported.as_deref().and_then(Platform::parse).ok_or_else(|| {
        CliError::failed(say!(
            "the node did not report its platform, so dependencies cannot be installed; upgrade it, or let the proxy pass the header `{PLATFORM_HEADER}`",
            "节点没有报告其平台，因此无法安装依赖；请升级节点，或让代理转发响应头 `{PLATFORM_HEADER}`"
        ))
    })
}

/// The manifests of the packages in a `node_modules` that hold binaries for one platform, such as `@img/sharp-win32-x64`.
pub(super) struct Natives(Vec<Value>);

impl Natives {
    pub(super) fn of(modules: &Path) -> Self {
        let names = packages(modules).unwrap_or_default().into_iter();
        let manifests = names
            .filter(|name| SYSTEMS.iter().any(|system| name.contains(system)))
            .map(|name| modules.join(name).join("package.json"))
            .filter_map(|path| lenient_json::read(&path).ok().flatten());
        Self(manifests.filter(|own| own["os"].is_array()).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether none of them runs on `platform`, as after `npm install` on another kind of machine.
    pub(super) fn are_foreign_to(&self, platform: &Platform) -> bool {
        let allows =
            |list: &Value, name: &str| list.as_array().is_none_or(|list| list.iter().any(|entry| entry == name));
        !self.0.iter().any(|own| allows(&own["os"], &platform.system) && allows(&own["cpu"], &platform.processor))
    }
}
