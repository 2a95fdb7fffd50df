//! Packs a function, unless its files are known to give the package that is live.

use yunbase_cli::failure::CliError;
use yunbase_cli::file_index::FileIndex;
use yunbase_client::functions::FunctionInfo;

use super::installer::Installer;
use super::linked::{complete, layout};
use super::package::{Package, check_main, overrides};
use super::project::LocalFunction;

/// The claim that a function's package also depends on what npm has installed.
const INSTALLS: &str = "installs";

/// The code of a function.
pub(super) struct Code {
    pub(super) digest: String,
    /// `None` only if the live version has this digest.
    pub(super) package: Option<Package>,
}

pub(super) async fn code_of(
    function: &LocalFunction,
    live: Option<&FunctionInfo>,
    installer: &mut Installer<'_>,
) -> Result<Code, CliError> {
    let live = live.and_then(|live| live.version.as_ref()).map(|version| version.digest.as_str());
    let mut index = FileIndex::open(&("function", &function.folder));
    Box::pin(with_index(function, live, installer, &mut index)).await
}

async fn with_index(
    function: &LocalFunction,
    live: Option<&str>,
    installer: &mut Installer<'_>,
    index: &mut FileIndex,
) -> Result<Code, CliError> {
    check_main(function)?;
    let ((folders, layout), overrides) = (layout(function)?, overrides(function)?);
    let recipe = format!("{layout} {} {overrides:?}", function.settings.installs);
    let (state, installations) = (index.state_of_trees(&folders), installer.cached());
    if let (Some(state), Some(live)) = (state, live) {
        let is_live = match index.has(state, &(&recipe, INSTALLS)) {
            true => {
                let platform = installer.platform().await;
                platform.is_ok_and(|platform| index.has(state, &(&recipe, live, platform, &installations)))
            }
            false => index.has(state, &(&recipe, live)),
        };
        if is_live {
            return Ok(Code { digest: live.to_owned(), package: None });
        }
    }
    (installer.was_consulted, installer.has_failed) = (false, false);
    let package = Package::of(complete(function, installer).await?, overrides).await?;
    let digest = package.summary.digest.clone();
    if let Some(state) = state.filter(|_| !installer.has_failed) {
        if !installer.was_consulted {
            index.add(state, &(&recipe, &digest));
        } else if !installer.has_run_npm {
            let platform = installer.platform().await?;
            index.add(state, &(&recipe, INSTALLS));
            index.add(state, &(&recipe, &digest, platform, &installations));
        }
        index.save();
    }
    Ok(Code { digest, package: Some(package) })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::time::{Duration, SystemTime};

    use yunbase_base::functions::platform::Platform;

    use super::super::installer::Target;
    use super::super::npm::stand_in;
    use super::super::settings::Settings;
    use super::*;

    /// A deploy to nodes with `processor`, long after the last edit. Returns the digest, and whether it has read the files.
    async fn deploy(root: &Path, live: &str, processor: &str, npm: &str) -> (String, bool) {
        let function = LocalFunction { name: "f".into(), folder: root.join("f"), settings: Settings::default() };
        let target = Target::Known(Platform::new("linux", processor, None));
        let mut installer = Installer::new(root.join("cache"), npm, target);
        let mut index = FileIndex::open_in(&root.join("index"), &"f", SystemTime::now() + Duration::from_secs(60));
        let code = Box::pin(with_index(&function, Some(live), &mut installer, &mut index)).await.unwrap();
        (code.digest, code.package.is_some())
    }

    #[tokio::test]
    async fn a_function_is_read_only_if_it_may_differ_from_the_live_version() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        fs::create_dir(root.join("f")).unwrap();
        fs::write(root.join("f/index.js"), "1").unwrap();
        let (live, _) = deploy(root, "", "x64", "/absent/npm").await;
        assert_eq!(deploy(root, &live, "x64", "/absent/npm").await, (live.clone(), false));
        assert_eq!(deploy(root, "another", "x64", "/absent/npm").await, (live.clone(), true));

        fs::write(root.join("f/package.json"), r#"{"dependencies": {"a": "1"}}"#).unwrap();
        let npm = stand_in(root, "mkdir -p node_modules/a; echo 1 > node_modules/a/index.js");
        let (installed, _) = deploy(root, &live, "x64", &npm).await;
        assert_ne!(installed, live);
        assert_eq!(deploy(root, &installed, "x64", &npm).await, (installed.clone(), true));
        assert_eq!(deploy(root, &installed, "x64", &npm).await, (installed.clone(), false));

        // Version ranges are resolved again after a day.
        for entry in fs::read_dir(root.join("cache")).unwrap() {
            fs::File::open(entry.unwrap().path()).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
        assert!(deploy(root, &installed, "x64", &npm).await.1);
        deploy(root, &installed, "x64", &npm).await;
        assert!(!deploy(root, &installed, "x64", &npm).await.1);
        assert!(deploy(root, &installed, "arm64", &npm).await.1);
    }
}
