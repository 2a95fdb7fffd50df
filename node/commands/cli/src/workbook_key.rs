//! Gets the key that encrypts the base of a workbook.

use yunbase_server_proto::GetWorkbookKeyRequest;
use yunbase_server_proto::workbooks_client::WorkbooksClient;
use yunbase_transfer::WorkbookKey;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// The key of the workbook that stores `salt`.
pub(crate) async fn get(target: &Environment, salt: String) -> Result<WorkbookKey, CliError> {
    let connection = Connection::of_environment(target).await?;
    let message = GetWorkbookKeyRequest { env: target.env.clone(), salt: salt.clone() };
    let request = connection.signed("Workbooks/GetWorkbookKey", message)?;
    let key = WorkbooksClient::new(connection.channel()).get_workbook_key(request).await?.into_inner().key;
    let bytes =
        <[u8; 32]>::try_from(&key[..]).map_err(|_| CliError::failed("the node sent an invalid workbook key"))?;
    Ok(WorkbookKey { salt, bytes })
}
