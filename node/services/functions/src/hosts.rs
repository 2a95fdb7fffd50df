//! What the server of an HTTP function gets from the node: a key for the SDKs, and a log for its output.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::functions::call::Source;
use yunbase_base::functions::keys::{FunctionKeys, Grant, Right};
use yunbase_workers::server::Host;
use yunbase_workers::{Ended, Reason};

use crate::calls::{Incarnation, completed, failure_of};
use crate::logs::{CallLog, OK};
use crate::permissions::Permissions;
use crate::record::{LogRecord, VersionRecord};

/// The request id under which a server's output is logged. It belongs to no single request.
const OUTPUT_ID: &str = "server";

/// Makes the host of each version.
#[derive(Clone)]
pub(crate) struct Hosts(pub(crate) Arc<Parts>);

pub(crate) struct Parts {
    pub(crate) map: SharedMap,
    pub(crate) keys: FunctionKeys,
    pub(crate) permissions: Permissions,
    pub(crate) log: CallLog,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) node: u64,
}

impl Hosts {
    /// The version's package must be unpacked.
    pub(crate) async fn of(&self, env: &str, version: &VersionRecord) -> Arc<dyn Host> {
        Arc::new(VersionHost {
            parts: self.0.clone(),
            environment: Incarnation::of(&self.0.map, env),
            openapi: self.0.permissions.of(&version.digest).await,
            function: version.function.clone(),
            number: version.number,
        })
    }
}

struct VersionHost {
    parts: Arc<Parts>,
    environment: Incarnation,
    openapi: Arc<[String]>,
    function: String,
    number: i64,
}

impl fmt::Debug for VersionHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.function, self.number)
    }
}

impl Host for VersionHost {
    fn variables(&self, life: Duration) -> BTreeMap<&'static str, String> {
        let life_ms = i64::try_from(life.as_millis()).unwrap_or(i64::MAX);
        let grant = Grant {
            right: Right {
                env: self.environment.name.clone(),
                until_ms: self.parts.clock.now_unix_ms().saturating_add(life_ms),
                depth: 1,
                user: None,
            },
            source: "wx_http".to_owned(),
            openapi: self.openapi.to_vec(),
            cause: None,
        };
        let mut variables = BTreeMap::from([("SCF_FUNCTIONNAME", self.function.clone())]);
        // A node that has found the function has loaded the cluster's key.
        if let Some(key) = self.parts.keys.issue_to(Some(&self.function), &grant, None) {
            variables.insert("TENCENTCLOUD_SECRETID", key.id);
            variables.insert("TENCENTCLOUD_SECRETKEY", key.secret);
        }
        variables
    }

    fn is_current(&self) -> bool {
        self.environment.is_current() && self.parts.map.has_env(&self.environment.name)
    }

    fn printed(&self, output: Ended, exit: Option<&Reason>) {
        let now_ms = self.parts.clock.now_unix_ms();
        let begun =
            LogRecord::begun((OUTPUT_ID, Source::Http), (&self.function, self.number), (self.parts.node, now_ms));
        let record = match exit.map(failure_of) {
            None => completed(begun, output, OK),
            Some(failure) => LogRecord {
                message: match exit {
                    Some(Reason::Exited(how)) => format!("the server exited ({how})"),
                    _ => failure.message,
                },
                ..completed(begun, output, &failure.code)
            },
        };
        if self.is_current() {
            self.parts.log.add(&self.environment.name, record);
        }
    }
}
