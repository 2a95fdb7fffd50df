//! Reads a header of the response to `Functions/List`, which the Rust SDK does not return.

use yunbase_client::proto::ListFunctionsRequest;
use yunbase_client::proto::functions_client::FunctionsClient;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// The header `name` from the first node that responds; `None` if that node does not send it.
pub async fn read(environment: &Environment, name: &str) -> Result<Option<String>, CliError> {
    let mut outcome = Ok(None);
    for endpoint in environment.endpoints().chunks(1) {
        outcome = read_from(endpoint, environment, name).await;
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

async fn read_from(endpoint: &[String], environment: &Environment, name: &str) -> Result<Option<String>, CliError> {
    let connection = Connection::to(endpoint, environment.deadline(), environment.credentials()).await?;
    let env = environment.env.clone();
    let request = connection.signed("Functions/List", ListFunctionsRequest { env })?;
    // The variables of many functions can exceed the default limit.
    let mut client = FunctionsClient::new(connection.channel()).max_decoding_message_size(usize::MAX);
    let response = client.list(request).await?;
    let value = response.metadata().get(name);
    Ok(value.and_then(|value| Some(value.to_str().ok()?.to_owned())))
}
