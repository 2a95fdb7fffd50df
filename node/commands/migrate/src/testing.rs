//! Projects in temporary folders, for tests.

use std::fs;

use tempfile::TempDir;
use yunbase_cli::failure::CliError;

use crate::apply::{choose, plan_with};
use crate::export::Export;
use crate::install::Options;
use crate::plan::plan;
use crate::report::{Edit, Report};

pub(crate) const URL: &str = "https://api.example.com";

impl Edit {
    /// The function, collection or setting that it is about.
    pub(crate) fn name(&self) -> &str {
        let name = &self.path[usize::from(self.path[0] != "files")];
        name.strip_prefix(yunbase_base::policy::INVOKE_PREFIX).unwrap_or(name)
    }
}

pub(crate) fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    folder
}

pub(crate) struct Project(pub(crate) TempDir);

impl Project {
    /// A minimal Mini Program with these files added or replaced.
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let base = [("app.json", "{}"), ("app.js", "App({})\n")];
        Self(folder(&[&base, files].concat()))
    }

    pub(crate) fn run(&self, urls: &[&str], env: Option<&str>) -> Result<Report, CliError> {
        self.run_with(urls, env, &[])
    }

    pub(crate) fn apply(&self, ids: &[String]) -> Result<Report, CliError> {
        self.run_with(&[URL], None, ids)
    }

    fn run_with(&self, urls: &[&str], env: Option<&str>, ids: &[String]) -> Result<Report, CliError> {
        let options = Options {
            deploy_on_upload: false,
            phone_check: false,
            urls: urls.iter().map(|url| url.parse().unwrap()).collect(),
            env: env.map(str::to_owned),
        };
        let chosen = |report: &Report| choose(ids, report);
        let (tree, report) = plan_with(chosen, &mut Export::default(), |export| {
            plan(self.0.path(), &options, export, false, Vec::new())
        })?;
        tree.commit()?;
        Ok(report)
    }

    /// Migrates, and checks that a second run changes nothing and finds the same.
    pub(crate) fn migrate(&self) -> Report {
        let report = self.run(&[URL], None).unwrap();
        let again = self.run(&[URL], None).unwrap();
        assert!(again.changes.is_empty(), "{:?}", again.changes);
        assert_eq!(again.findings, report.findings);
        report
    }

    pub(crate) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.0.path().join(path)).unwrap()
    }

    pub(crate) fn write(&self, path: &str, bytes: impl AsRef<[u8]>) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }

    pub(crate) fn has(&self, path: &str) -> bool {
        self.0.path().join(path).exists()
    }
}

/// Each finding as `file:line kind`.
pub(crate) fn places(report: &Report) -> Vec<String> {
    let findings = report.findings.iter();
    findings.map(|found| format!("{}:{} {}", found.file, found.line.unwrap_or(0), found.kind)).collect()
}
