//! The platform for which npm installs: that of the nodes, whatever this machine has.

use std::path::Path;

use serde_json::Value;
use yunbase_base::functions::platform::{PLATFORM_HEADER, Platform, is_name};
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::function_headers;
use yunbase_cli::output::print_note;
use yunbase_cli::say;
use yunbase_workers::package::{PROCESSOR_HEADER, local_processor};

use super::lenient_json;
use super::npm::configured_processor;
use super::package_cache::packages;

/// One of these is in the name of a package that holds the binaries of another package for one platform.
const SYSTEMS: [&str; 3] = ["linux", "darwin", "win32"];

/// Asks the cluster. An older one runs on Linux and reports at most its processor.
pub(super) async fn of(environment: &Environment, npm: &str) -> Result<Platform, CliError> {
    let reported = function_headers::read(environment, PLATFORM_HEADER).await?;
    if let Some(platform) = reported.as_deref().and_then(Platform::parse) {
        return Ok(platform);
    }
    let reported = function_headers::read(environment, PROCESSOR_HEADER).await?;
    Ok(Platform::new("linux", &choose(reported, npm).await, None))
}

/// The processor. If the cluster does not say, the program `npm` chooses as it does by itself.
async fn choose(reported: Option<String>, npm: &str) -> String {
    // It becomes part of a file name.
    if let Some(processor) = reported.filter(|name| is_name(name)) {
        return processor;
    }
    let configured = configured_processor(npm).await.filter(|name| is_name(name));
    let processor = configured.unwrap_or_else(|| local_processor().to_owned());
    print_note(say!(
        "the cluster does not report its processor, so dependencies are installed for {processor}; if the nodes have another, upgrade them or set `cpu` in ~/.npmrc",
        "集群没有报告处理器架构，因此按 {processor} 安装依赖；如果节点不是这种架构，请升级节点，或在 ~/.npmrc 中设置 `cpu`"
    ));
    processor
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

#[cfg(test)]
mod tests {
    use super::super::npm::stand_in;
    use super::*;

    #[tokio::test]
    async fn the_cluster_comes_before_npmrc_and_this_machine() {
        let folder = tempfile::tempdir().unwrap();
        let npm = stand_in(folder.path(), "echo s390x");
        assert_eq!(choose(Some("arm64".into()), &npm).await, "arm64");
        assert_eq!(choose(None, &npm).await, "s390x");
        assert_eq!(choose(Some("../x".into()), &npm).await, "s390x");
        let unset = stand_in(folder.path(), "echo null");
        assert_eq!(choose(None, &unset).await, local_processor());
        assert_eq!(choose(None, "/absent/npm").await, local_processor());
    }
}
