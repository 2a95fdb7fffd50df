//! The HTTP endpoints through which the console uses the importer and the spreadsheet writer of `yunbase-transfer`.
//!
//! They only convert: `ReadFile` turns a file into documents, and `WriteFile` turns documents into a file. Neither changes
//! the database.
//!
//! | module | purpose |
//! |---|---|
//! | `spool` | stores a request body in a temporary file |
//! | `convert` | runs a conversion into a second temporary file, and sends that file |
//! | `read_file`, `write_file` | the two conversions |
//! | `stored` | reads the collection that a table is for |
//! | `error` | error responses |

mod convert;
mod error;
mod read_file;
mod spool;
mod stored;
mod write_file;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Query, Request};
use axum::http::request::Parts;
use axum::routing::post;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use yunbase_auth::grpc::{Admitted, Authenticator};
use yunbase_base::call::Execute;
use yunbase_base::roles::Action;
use yunbase_files::FileService;
use yunbase_insight::Recorder;
use yunbase_net::status::status_of;
use yunbase_transfer::read::Message;

use self::error::Error;
use self::spool::{Spool, Upload};

const READ_FILE: &str = "/yunbase.v1.Transfer/ReadFile";
const WRITE_FILE: &str = "/yunbase.v1.Transfer/WriteFile";

/// The largest request body.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The largest response body.
const RESULT_BYTES_MAX: u64 = 2 << 30;
/// The number of requests that a node serves at a time.
const REQUESTS_MAX: usize = 4;
/// The time for a whole request, including its response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// The longest that a client may send or accept nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The state of the endpoints.
pub struct Transfers {
    authenticator: Authenticator,
    execute: Arc<dyn Execute>,
    /// Has the keys of workbooks.
    files: Arc<FileService>,
    spool: Spool,
}

#[derive(Deserialize)]
struct Environment {
    env: String,
}

impl Transfers {
    /// Keeps temporary files in `folder`, and leaves `reserve_bytes` of the free space that `recorder` reports unused.
    pub fn new(
        authenticator: Authenticator,
        execute: Arc<dyn Execute>,
        files: Arc<FileService>,
        folder: PathBuf,
        recorder: Arc<Recorder>,
        reserve_bytes: u64,
    ) -> Self {
        let spool = Spool { folder, recorder, reserve_bytes, slots: Arc::new(Semaphore::new(REQUESTS_MAX)) };
        Self { authenticator, execute, files, spool }
    }

    /// The routes of both endpoints.
    pub fn into_routes(self) -> Router {
        Router::new()
            .route(READ_FILE, post(read_file::respond))
            .route(WRITE_FILE, post(write_file::respond))
            .with_state(Arc::new(self))
    }

    /// Stores the body of a request whose caller may do `action`, and returns it with the query parameters and the caller.
    async fn accept<T: DeserializeOwned>(
        &self,
        request: Request,
        action: Action,
    ) -> Result<(T, Admitted, Upload), Error> {
        let (parts, mut body) = request.into_parts();
        let accepted = async {
            let (parameters, admitted) = self.authorize(parts, action).await?;
            Ok((parameters, admitted, self.spool.receive(&mut body).await?))
        };
        let accepted = accepted.await;
        if accepted.is_err() {
            spool::discard(body).await;
        }
        accepted
    }

    async fn authorize<T: DeserializeOwned>(&self, parts: Parts, action: Action) -> Result<(T, Admitted), Error> {
        let uri = parts.uri.clone();
        let Query(Environment { env }) = Query::try_from_uri(&uri).map_err(Error::invalid)?;
        let call = tonic::Request::from_http(Request::from_parts(parts, ()));
        let (admitted, _) = self.authenticator.authorize_in(&call, uri.path(), action, &env, status_of).await?;
        let Query(parameters) = Query::try_from_uri(&uri).map_err(Error::invalid)?;
        Ok((parameters, admitted))
    }
}

/// Parses the query parameter `options`, a JSON object.
fn parse_options<T: DeserializeOwned>(text: Option<&str>) -> Result<T, Error> {
    serde_json::from_str(text.unwrap_or("{}")).map_err(|error| {
        let reason = error.to_string();
        let message = format!("the options are invalid: {reason}");
        Message::new("transfer_options", message).with("reason", reason).into()
    })
}
