//! Gets the key that encrypts the base of a workbook.

use tonic::Code;
use yunbase_server_proto::GetWorkbookKeyRequest;
use yunbase_server_proto::workbooks_client::WorkbooksClient;
use yunbase_transfer::WorkbookKey;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// Why [`get`] may find no key.
pub(crate) const UNSUPPORTED: &str = "the node is older than 0.7.0 and has no keys for the hidden sheets of workbooks";

/// The key of the workbook that stores `salt`; `None` if the node is too old to have one.
pub(crate) async fn get(target: &Environment, salt: String) -> Result<Option<WorkbookKey>, CliError> {
    let connection = Connection::of_environment(target).await?;
    let message = GetWorkbookKeyRequest { env: target.env.clone(), salt: salt.clone() };
    let request = connection.signed("Workbooks/GetWorkbookKey", message)?;
    let key = match WorkbooksClient::new(connection.channel()).get_workbook_key(request).await {
        Ok(response) => response.into_inner().key,
        Err(status) if status.code() == Code::Unimplemented => return Ok(None),
        Err(status) => return Err(status.into()),
    };
    let bytes =
        <[u8; 32]>::try_from(&key[..]).map_err(|_| CliError::failed("the node sent an invalid workbook key"))?;
    Ok(Some(WorkbookKey { salt, bytes }))
}
