//! Provides the installations of one deploy. Functions with the same dependencies get the same one, which is packed once.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use tempfile::TempDir;

use super::npm_input::NpmInput;
use super::package::Archive;
use super::package_cache::{MODULES, described, provide, valid_entry};
use super::platform;
use yunbase_base::functions::platform::Platform;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_note;
use yunbase_cli::say;

/// Installations that are kept for further functions. Each takes about twice its size in temporary files.
const KEPT_MAX: usize = 4;

/// What npm has installed.
pub(super) struct Installation {
    /// Contains only `node_modules`.
    folder: TempDir,
    /// That folder, packed on first use.
    pub(super) archive: OnceLock<Result<Arc<Archive>, String>>,
}

impl Installation {
    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn modules(&self) -> PathBuf {
        self.folder().join(MODULES)
    }
}

/// The platform to install for.
pub(super) enum Target<'a> {
    /// That of this cluster, which is asked only if a function needs an installation.
    Of(&'a Environment),
    Known(Platform),
}

pub(super) struct Installer<'a> {
    cache: PathBuf,
    /// The program that installs.
    npm: &'a str,
    target: Target<'a>,
    /// By fingerprint; the most recently used is last.
    kept: VecDeque<(String, Arc<Installation>)>,
    /// Set when it is asked for the platform or an installation.
    pub(super) was_consulted: bool,
    /// Set when a function is packed without an installation that it should have had.
    pub(super) has_failed: bool,
    /// Whether any of its installations has not come from the cache.
    pub(super) has_run_npm: bool,
}

impl<'a> Installer<'a> {
    pub(super) fn new(cache: PathBuf, npm: &'a str, target: Target<'a>) -> Self {
        Self { cache, npm, target, kept: VecDeque::new(), was_consulted: false, has_failed: false, has_run_npm: false }
    }

    /// Identifies the installations that it can provide without npm.
    pub(super) fn cached(&self) -> String {
        described(&self.cache)
    }

    /// The platform of the nodes.
    pub(super) async fn platform(&mut self) -> Result<Platform, CliError> {
        self.was_consulted = true;
        let platform = match &self.target {
            Target::Of(environment) => platform::of(environment).await?,
            Target::Known(platform) => platform.clone(),
        };
        self.target = Target::Known(platform.clone());
        Ok(platform)
    }

    /// The installation for `input`; `function` is named in messages.
    pub(super) async fn installation(
        &mut self,
        function: &str,
        input: &NpmInput,
    ) -> Result<Arc<Installation>, CliError> {
        self.was_consulted = true;
        let fingerprint = input.fingerprint();
        let at = self.kept.iter().position(|(kept, _)| *kept == fingerprint);
        let installation = match at.and_then(|at| self.kept.remove(at)) {
            Some((_, installation)) => installation,
            None => Arc::new(self.install(function, input).await?),
        };
        if self.kept.len() == KEPT_MAX {
            self.kept.pop_front();
        }
        self.kept.push_back((fingerprint, installation.clone()));
        Ok(installation)
    }

    async fn install(&mut self, function: &str, input: &NpmInput) -> Result<Installation, CliError> {
        let platform = self.platform().await?;
        self.has_run_npm |= valid_entry(input, &platform, &self.cache).is_none();
        let folder = tempfile::tempdir().map_err(|error| {
            CliError::failed(say!("cannot create a temporary directory: {error}", "无法创建临时目录：{error}"))
        })?;
        let (into, cache, npm) = (folder.path().join(MODULES), &self.cache, self.npm);
        if let Err(error) = provide(function, input, &platform, &into, cache, npm).await {
            // A private registry may be named nowhere else.
            let Some(input) = input.with_own_registries() else {
                return Err(error);
            };
            print_note(say!(
                "{function}: trying the registries that its lock file names",
                "{function}：正在尝试锁文件中的 npm 源"
            ));
            let provided = provide(function, &input, &platform, &into, cache, npm).await;
            provided.map_err(|_| error)?;
        }
        Ok(Installation { folder, archive: OnceLock::new() })
    }
}
