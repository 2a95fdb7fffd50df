//! Which functions share a worker and which the node has closed to users, for `fn list` and `doctor`.

use yunbase_server_proto::workers_client::WorkersClient;
use yunbase_server_proto::{FunctionSharing, ListSharingRequest};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// What the node has found out about each function.
pub async fn list(target: &Environment) -> Result<Vec<FunctionSharing>, CliError> {
    let connection = Connection::to(target.endpoints(), target.deadline(), target.credentials());
    let connection = connection.await?;
    let request = ListSharingRequest { env: target.env.clone(), name: String::new() };
    let request = connection.signed("Workers/ListSharing", request)?;
    let mut client = WorkersClient::new(connection.channel());
    Ok(client.list_sharing(request).await?.into_inner().functions)
}
