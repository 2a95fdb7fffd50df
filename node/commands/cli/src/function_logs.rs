//! Searches the function log within a period, for `fn logs`.

use yunbase_client::functions::LogQuery;
use yunbase_client::proto::FunctionLogEntry;
use yunbase_server_proto::SearchFunctionLogsRequest;
use yunbase_server_proto::traces_client::TracesClient;

use crate::backup::restore::parse_time;
use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::moment::parse_length;

/// Above the output of one call.
const ENTRY_BYTES_MAX: usize = 16 << 20;

/// The result of a search.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Found {
    /// The oldest first.
    pub calls: Vec<FunctionLogEntry>,
    /// If the search stopped early, the end of the period that remains.
    pub continue_until_ms: Option<i64>,
}

/// A time with its zone, or a duration that is counted back from now, in milliseconds since 1970.
pub fn parse_moment(text: &str) -> Result<i64, String> {
    match parse_length(text) {
        Ok(ago) => Ok((yunbase_base::clock::now_ms() - ago.as_millis() as i64).max(1)),
        Err(_) => parse_time(text).map_err(|error| format!("{error}, or a duration such as 2h")),
    }
}

/// The latest calls that were logged before `until_ms`.
pub async fn search(target: &Environment, query: &LogQuery, until_ms: Option<i64>) -> Result<Found, CliError> {
    let connection = Connection::of_environment(target).await?;
    let request = SearchFunctionLogsRequest {
        env: target.env.clone(),
        name: query.function.clone(),
        since_ms: query.since_ms,
        until_ms: until_ms.unwrap_or_default(),
        failures: query.failures,
        text: query.text.clone(),
        request_id: query.request_id.clone(),
        limit: query.limit,
    };
    let request = connection.signed("Traces/SearchFunctionLogs", request)?;
    let client = TracesClient::new(connection.channel());
    let mut client = client.max_decoding_message_size(ENTRY_BYTES_MAX);
    let mut messages = client.search_function_logs(request).await?.into_inner();
    let mut found = Found::default();
    while let Some(message) = messages.message().await? {
        found.calls.extend(message.entry);
        found.continue_until_ms = Some(message.continue_until_ms).filter(|ms| *ms > 0);
    }
    Ok(found)
}
