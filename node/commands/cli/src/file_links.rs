//! Gets links to files that do not expire.

use std::time::Duration;

use tonic::Code;
use yunbase_server_proto::GetLastingLinksRequest;
use yunbase_server_proto::file_links_client::FileLinksClient;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;

/// Within the limits of a request, also with the longest paths.
const PATHS_PER_REQUEST: usize = 500;
/// With the pause, longer than the election of a new leader.
const ATTEMPTS_MAX: usize = 8;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The path and query of each file's link; `None` if it has no lasting one.
pub async fn lasting(target: &Environment, paths: &[String]) -> Result<Vec<Option<String>>, CliError> {
    let mut links = Vec::with_capacity(paths.len());
    for paths in paths.chunks(PATHS_PER_REQUEST) {
        let mut attempts = 1;
        let found = loop {
            match request(target, paths).await {
                Err(error) if error.exit == Exit::Unavailable && attempts < ATTEMPTS_MAX => {
                    attempts += 1;
                    crate::retries::note(error);
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                result => break result?,
            }
        };
        let found = found.into_iter();
        links.extend(found.map(|link| Some(link).filter(|link| !link.is_empty())));
    }
    Ok(links)
}

async fn request(target: &Environment, paths: &[String]) -> Result<Vec<String>, CliError> {
    let connection = Connection::of_environment(target).await?;
    let message = GetLastingLinksRequest { env: target.env.clone(), paths: paths.to_vec() };
    let request = connection.signed("FileLinks/GetLastingLinks", message)?;
    let mut client = FileLinksClient::new(connection.channel());
    match client.get_lasting_links(request).await {
        Ok(response) => Ok(response.into_inner().links),
        // The connection broke.
        Err(status) if status.code() == Code::Unknown => Err(CliError::new(Exit::Unavailable, status.message())),
        Err(status) => Err(status.into()),
    }
}
