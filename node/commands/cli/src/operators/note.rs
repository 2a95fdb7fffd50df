//! Audit log entries for commands that consist of many requests.

pub(crate) use yunbase_client::proto::note_movement_request::Movement;

use yunbase_client::auth::Credentials;
use yunbase_client::proto::NoteMovementRequest;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::output::print_warning;

/// Records in the cluster that a transfer of documents of `collection` starts (`None`), or how many were transferred. A
/// failure is only printed to standard error, because the transfer itself is what the user requested.
pub(crate) async fn note(target: &Environment, movement: Movement, collection: &str, documents: Option<u64>) {
    let Some(credentials) = target.credentials() else {
        return;
    };
    // What an operator deletes, the cluster notes by itself.
    if movement == Movement::Delete && !matches!(credentials, Credentials::SecretKey { .. }) {
        return;
    }
    let request = NoteMovementRequest {
        env: target.env.clone(),
        collection: collection.to_owned(),
        movement: movement.into(),
        documents: documents.unwrap_or(0),
        begins: documents.is_none(),
    };
    let noted = async {
        let endpoints = target.endpoints();
        let mut connection = Connection::to(endpoints, target.deadline(), Some(credentials)).await?;
        connection.note_movement(request).await
    };
    if let Err(error) = noted.await {
        print_warning(format_args!("cannot write to the audit log: {error}"));
    }
}
