//! How workloads reach the database: through the Rust SDK, and over HTTP as the official packages do.
//!
//! Both are what apps ship with. A client of the tests' own would hide what a package makes of a lost answer.

mod http;
mod relay;

use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use yunbase_client::{Client, Options};

use crate::history::Value;

pub use http::{Failed, Http, Transaction, number};
pub use relay::Relay;

/// How long a client waits for an answer, all attempts of the SDK together.
pub const ANSWER_MAX: Duration = Duration::from_secs(6);

/// A cluster as clients see it.
#[derive(Debug, Clone)]
pub struct Access {
    /// URLs of the nodes.
    pub urls: Vec<String>,
    /// The environment.
    pub env: String,
    /// Public half of its key.
    pub secret_id: String,
    /// Secret half of its key.
    pub secret_key: String,
}

/// What a session needs to run `yunbase backup`.
#[derive(Debug, Clone)]
pub struct Backups {
    /// The command line.
    pub binary: PathBuf,
    /// The folder for backups, as an absolute path.
    pub repository: PathBuf,
}

/// What one process speaks through.
#[derive(Clone)]
pub struct Session {
    /// The SDK, which knows all nodes and began with this session's own.
    pub client: Client,
    /// HTTP to this session's node, or to the next when it does not answer.
    pub http: Http,
    access: Access,
    first: usize,
    backups: Option<Backups>,
}

impl Session {
    /// Enables [`Self::backup`].
    #[must_use]
    pub fn with_backups(mut self, backups: Backups) -> Self {
        self.backups = Some(backups);
        self
    }

    /// Runs `yunbase backup ARGUMENTS` on the run's repository. The command is killed if the future is dropped.
    pub async fn backup(&self, arguments: &[&str]) -> Result<(), String> {
        let access = &self.access;
        let backups = self.backups.as_ref().ok_or("the session has no backup repository; call `with_backups`")?;
        let mut command = tokio::process::Command::new(&backups.binary);
        command
            .arg("backup")
            .args(arguments)
            .args(["--env", &access.env, "--target", &access.urls.join(",")])
            .env("YUNBASE_BACKUP_REPO", &backups.repository)
            .env("YUNBASE_BACKUP_PASSWORD", &access.secret_key)
            .env("YUNBASE_SECRET_ID", &access.secret_id)
            .env("YUNBASE_SECRET_KEY", &access.secret_key)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let output = command.output().await.map_err(|error| error.to_string())?;
        let errors = String::from_utf8_lossy(&output.stderr);
        match output.status.success() {
            true => Ok(()),
            false => Err(errors.trim().lines().last().unwrap_or_default().to_owned()),
        }
    }

    /// The name of its environment.
    pub(crate) fn env(&self) -> &str {
        &self.access.env
    }

    /// The same session in another environment.
    pub fn in_env(&self, env: &str) -> yunbase_client::Result<Self> {
        let mut access = self.access.clone();
        access.env = env.to_owned();
        access.session(self.first)
    }

    /// Another session, which begins with the node of index `first`.
    pub fn beginning_with(&self, first: usize) -> yunbase_client::Result<Self> {
        self.access.session(first)
    }

    /// Another session that begins with the same node, and reaches all of them through a relay only.
    pub async fn relayed(&self) -> io::Result<(Self, Relay)> {
        let relay = Relay::to(&self.access.urls).await?;
        let through = Access { urls: relay.urls().to_vec(), ..self.access.clone() };
        let session = through.session(self.first).map_err(io::Error::other)?;
        Ok((session, relay))
    }
}

impl Access {
    /// A new session that begins with the node of index `first`.
    pub fn session(&self, first: usize) -> yunbase_client::Result<Session> {
        let options = Options { deadline: ANSWER_MAX, ..Options::default() };
        let client = Client::builder()
            .endpoints(self.urls.clone())
            .first_endpoint(first % self.urls.len().max(1))
            .credentials(&self.secret_id, &self.secret_key)
            .env(&self.env)
            .options(options)
            .connect_lazily()?;
        Ok(Session { client, http: Http::new(self, first), access: self.clone(), first, backups: None })
    }

    /// A session that speaks to the node at `url` alone: what that replica says. It may have joined since clients began.
    pub fn session_of(&self, url: &str) -> yunbase_client::Result<Session> {
        let alone = Self { urls: vec![url.to_owned()], ..self.clone() };
        alone.session(0)
    }
}

/// What came of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect; with its result.
    Ok(Value),
    /// It took none.
    Fail(String),
    /// Nobody knows.
    Info(String),
}

impl Outcome {
    /// What an error of the SDK means.
    pub fn of_error(error: &yunbase_client::Error) -> Self {
        match error.is_unknown() {
            true => Self::Info(error.to_string()),
            false => Self::Fail(error.to_string()),
        }
    }

    /// What the outcome of a transaction means: `Err` of anything but its commit is certain.
    pub fn of_failed(failed: Failed) -> Self {
        match failed {
            Failed::Refused(code) => Self::Fail(code),
            Failed::Unknown(reason) => Self::Info(reason),
        }
    }
}
