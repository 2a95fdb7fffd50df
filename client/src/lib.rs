//! The public protocol of yunbase and its Rust SDK.
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")] async fn main() -> yunbase_client::Result<()> {
//! # let server = yunbase_client::testing::DevServer::start(1)?;
//! # let dev = yunbase_client::DevJson::read(server.folder())?;
//! # let (node_1, node_2, id, key) = (&dev.http[0], &dev.http[0], &dev.secret_id, &dev.secret_key);
//! use serde::{Deserialize, Serialize};
//! use yunbase_client::{Client, filter::eq, update};
//!
//! #[derive(Serialize, Deserialize)]
//! struct City {
//!     name: String,
//!     country: String,
//! }
//!
//! let client = Client::builder()
//!     .endpoint(node_1) // such as http://10.0.0.1:7600
//!     .endpoint(node_2)
//!     .credentials(id, key)
//!     .env("demo")
//!     .connect()
//!     .await?;
//! client.create_collection("cities").await?;
//! let cities = client.collection::<City>("cities");
//! cities.insert_one(&City { name: "Bern".into(), country: "CH".into() }).await?;
//! cities.update_one(eq("name", "Bern"), update::set("name", "Berne")).await?;
//! let swiss = cities.find(eq("country", "CH")).sort_by("name").limit(10).all().await?;
//! assert_eq!(swiss[0].name, "Berne");
//! # Ok(()) }
//! ```
//!
//! # Guarantees
//! * **Exactly once.** A write is retried with the same session and sequence number until its outcome is known, so it
//!   takes effect once even if responses are lost or nodes fail.
//! * **Unknown outcomes.** [`Error::is_unknown`] reports an outcome still unknown at the deadline. Any other error
//!   means nothing happened.
//! * **Deadlines.** No call outlives its deadline, and all retries are bounded. Only an open [`ChangeFeed`] or
//!   [`LiveQuery`] reconnects for as long as it is polled.
//! * **Failover.** Given several endpoints, the client leaves one that is down, unresponsive or partitioned.
//! * **Bounded.** Requests in flight, frames, responses and backoff have limits (`limits.rs`).
//! * **No panic** from anything that a node sends.
//!
//! # Map
//! | file | owns |
//! |---|---|
//! | `builder`, `dev_json`, `auth` | configuration and authentication |
//! | `client` | the retry loop for database requests |
//! | `retry` | the decision after an attempt, as a pure function |
//! | `session` | exactly-once: sequences and their window |
//! | `leader` | leader tracking for writes |
//! | `endpoint` | endpoint selection and reconnection |
//! | `transport` | the choice between HTTP/2 and a tunnel through an HTTP/1.1 proxy |
//! | `link`, `frames` | the multiplexed stream and request batching |
//! | `collection`, `find`, `aggregate`, `catalog`, `filter`, `update`, `wire` | the typed API |
//! | `transaction`, `bulk_write`, `distinct` | the typed API of the `Documents` service |
//! | `documents` | the retry loop for that service |
//! | `call`, `decision` | the retry loop and policy for storage and function requests |
//! | `feed`, `live`, `subscription` | change feeds, live queries, and their reconnection |
//! | `functions` | cloud functions: deploying, calling, logs |
//! | `sites` | the static site: deploying, versions, rollback |
//! | `storage` | files: client-side chunking and deduplicated uploads |
//! | `status` | failures as gRPC statuses, for both sides |
//! | `testing` | a fake server and a launcher of real ones, for tests (default feature `fake-server`) |

#![forbid(unsafe_code)]

mod aggregate;
mod builder;
mod bulk_write;
mod call;
mod catalog;
mod client;
mod collection;
mod cursor;
mod decision;
mod dev_json;
mod distinct;
mod documents;
mod endpoint;
mod error;
mod feed;
pub mod filter;
mod find;
mod frames;
pub mod functions;
mod leader;
mod limits;
mod link;
mod live;
mod retry;
mod session;
pub mod sites;
pub mod storage;
mod subscription;
#[cfg(feature = "fake-server")]
#[doc(hidden)]
pub mod testing;
pub mod tls;
mod transaction;
#[doc(hidden)]
pub mod transport;
pub mod update;
mod wire;

pub use crate::aggregate::Aggregate;
pub use crate::builder::{ClientBuilder, Triggers};
pub use crate::bulk_write::{Write, Written};
pub use crate::catalog::Index;
pub use crate::client::Client;
pub use crate::collection::{Collection, Updated};
pub use crate::cursor::{Cursor, Snapshot};
pub use crate::dev_json::{DevJson, DevNode};
pub use crate::error::{Error, ErrorKind, Result};
pub use crate::feed::{Change, ChangeFeed, ChangeKind, Changes, Position};
pub use crate::find::{Find, Page};
pub use crate::functions::Functions;
pub use crate::limits::Options;
pub use crate::live::{Live, LiveChange, LiveEvent, LiveQuery};
pub use crate::proto::ReadLevel;
pub use crate::sites::Sites;
pub use crate::storage::Storage;
pub use crate::transaction::Transaction;
pub use bson;
pub use yunbase_protocol::{auth, proto};

/// Encodes failures as gRPC statuses. The metadata holds the CloudBase error code, the retry advice and the request id.
pub mod status {
    pub use yunbase_protocol::status::{CODE, REQUEST_ID, RETRY, advised, failed, is_degraded};
    #[doc(hidden)]
    pub use yunbase_protocol::status::{error_details, kind_json, with_kind};
}
