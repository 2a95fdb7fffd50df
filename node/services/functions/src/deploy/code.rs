//! The sources of a version's code.

use yunbase_base::call::Failure;
use yunbase_base::collections::FILES;
use yunbase_base::system_store::{Changes, Kept, Scope};
use yunbase_files::record::{Content, FileRecord};
use yunbase_workers::package::Summary;

use super::{Deployer, Deployment, refused};

/// The code of a new version.
#[derive(Debug, Clone)]
pub(crate) enum Code {
    /// That of the live version.
    Live,
    /// A package that was put as a file.
    File {
        /// Where it is.
        path: String,
        /// The required file version; empty = any.
        version: String,
    },
    /// A package that was built on this node. The caller that stored it keeps it until the deployment ends.
    Made(Package),
}

/// A validated package.
#[derive(Debug, Clone)]
pub(crate) struct Package {
    pub(crate) content: Content,
    /// The stored size.
    pub(crate) bytes: u64,
    pub(crate) summary: Summary,
}

/// A package that was put as a file and has been checked.
pub(super) struct Upload {
    path: String,
    file: Kept<FileRecord>,
    summary: Summary,
}

impl Upload {
    /// `commit` moves its chunks from the file to the version.
    pub(super) fn take(self, commit: &mut Changes) -> Package {
        commit.expect_id(FILES, &self.path, &self.file);
        commit.remove(FILES, &self.path);
        Package { bytes: self.file.record.bytes(), content: self.file.record.content, summary: self.summary }
    }
}

impl Deployer {
    /// Unpacks the file that a deployment names and checks for the handler module; `None` if it names no file.
    pub(super) async fn examine_upload(
        &self,
        scope: &Scope,
        deployment: &Deployment,
    ) -> Result<Option<Upload>, Failure> {
        let Code::File { path, version } = &deployment.code else {
            return Ok(None);
        };
        let found = self.0.store.get::<FileRecord>(scope, FILES, path).await?;
        let file = found.filter(|file| version.is_empty() || file.record.version == *version);
        let file = file.ok_or_else(|| refused(format!("package not found; upload `{path}` again")))?;
        let (content, bytes) = (&file.record.content, file.record.bytes());
        let (packages, module) = (&self.0.packages, &deployment.config.module);
        let summary = packages.examine(&scope.env, content, bytes, module).await?;
        Ok(Some(Upload { path: path.clone(), file, summary }))
    }
}
