//! Asks the cluster whether an import fits on the disks before it starts, and whether it may continue while it runs.

use std::time::{Duration, Instant};

use yunbase_base::call::RESOURCE_INSUFFICIENT;
use yunbase_client::status::CODE;
use yunbase_server_proto::CheckRoomRequest;
use yunbase_server_proto::space_client::SpaceClient;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// As often as a node reads its free space.
const INTERVAL: Duration = Duration::from_secs(1);
/// A fast import also asks after this much.
const INTERVAL_BYTES: u64 = 4 << 20;
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct Room {
    connection: Connection,
    env: String,
    checked: Instant,
    sent_bytes: u64,
    /// `sent_bytes` at the last check.
    checked_bytes: u64,
}

impl Room {
    /// Fails if `bytes` do not fit. `None` if the cluster cannot be asked, which the import's own requests then report.
    pub(super) async fn for_import(target: &Environment, bytes: u64) -> Result<Option<Self>, CliError> {
        let Ok(connection) = Connection::of_environment(target).await else {
            return Ok(None);
        };
        let mut room =
            Self { connection, env: target.env.clone(), checked: Instant::now(), sent_bytes: 0, checked_bytes: 0 };
        match room.check(bytes).await {
            Ok(()) => Ok(Some(room)),
            Err(error) if bytes == 0 => Err(error),
            Err(error) => {
                let message = format!("{error}; if the estimate is too high, pass --no-room-check");
                Err(CliError::new(error.exit, message))
            }
        }
    }

    /// Fails if the import must stop instead of sending `bytes` more.
    pub(super) async fn admit(&mut self, bytes: u64) -> Result<(), CliError> {
        self.sent_bytes += bytes;
        let unchecked = self.sent_bytes - self.checked_bytes;
        match self.checked.elapsed() < INTERVAL && unchecked < INTERVAL_BYTES {
            true => Ok(()),
            false => self.check(0).await,
        }
    }

    /// Only a refusal counts: the import can go on through other nodes.
    async fn check(&mut self, import_bytes: u64) -> Result<(), CliError> {
        let env = self.env.clone();
        let message = CheckRoomRequest { env, import_bytes, sent_bytes: self.sent_bytes };
        let request = self.connection.signed("Space/CheckRoom", message)?;
        let mut client = SpaceClient::new(self.connection.channel());
        let response = tokio::time::timeout(TIMEOUT, Box::pin(client.check_room(request))).await;
        (self.checked, self.checked_bytes) = (Instant::now(), self.sent_bytes);
        let Ok(Err(status)) = response else {
            return Ok(());
        };
        match status.metadata().get(CODE).is_some_and(|code| code == RESOURCE_INSUFFICIENT) {
            true => Err(status.into()),
            false => Ok(()),
        }
    }
}
