//! `yunbase storage purge`.

use clap::Args;
use serde_json::json;
use yunbase_server_proto::PurgeFilesRequest;
use yunbase_server_proto::file_purge_client::FilePurgeClient;

use super::remote::Remote;
use super::{Outcome, Session};
use crate::connection::Connection;
use crate::environment::EnvironmentArgs;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{Printed, would};

#[derive(Debug, Args)]
pub(super) struct PurgeArgs {
    /// Folder or file path
    #[arg(default_value = ":")]
    place: String,
    /// Confirm deleting the files permanently
    #[arg(long)]
    yes: bool,
    /// Show what would be done without doing it
    #[arg(long)]
    dry_run: bool,
}

impl PurgeArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let place = Remote::parse(&self.place)?;
        let session = Session::of(target, [&place]).await?;
        let connection = Connection::of_environment(&session.target).await?;
        let message =
            PurgeFilesRequest { env: session.target.env.clone(), path: place.path, dry_run: self.dry_run || !self.yes };
        let request = connection.signed("FilePurge/PurgeFiles", message)?;
        let mut client = FilePurgeClient::new(connection.channel());
        let purged = client.purge_files(request).await?.into_inner();
        let (files, bytes) = (purged.files, purged.bytes);
        let what = format!("permanently delete {files} deleted files with {bytes} bytes");
        if self.dry_run {
            return Ok(Outcome::of(would(what)));
        }
        if !self.yes {
            let message = format!("this would {what}; add --yes to confirm");
            return Err(CliError::new(Exit::Unsafe, message));
        }
        let space = match purged.unreachable_nodes.first() {
            Some(node) => format!("freed when node {node} responds and runs this release"),
            None if purged.waits_for_backup => "freed when the continuous backup has caught up".to_owned(),
            None => "freed within about a minute".to_owned(),
        };
        Ok(Outcome::of(Printed::Value(json!({ "purged": files, "bytes": bytes, "space": space }))))
    }
}
