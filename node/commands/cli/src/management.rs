//! The client of the public management protocol.

use std::time::Duration;

use clap::Args;
use tonic::transport::Channel;
use tonic::{Request, Status};
use yunbase_client::auth::Credentials;

use crate::connect;
use crate::connection::Connection;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::output::{OutputArgs, Printed};
use crate::target::{Target, TargetArgs};

/// The flags of every command that manages a cluster.
#[derive(Debug, Args)]
pub struct ManagementArgs {
    #[command(flatten)]
    pub(crate) target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl ManagementArgs {
    /// Connects, has `carry_out` do the command's work, and prints what it has come to.
    pub async fn run(self, carry_out: impl AsyncFnOnce(&mut Management) -> Result<Printed, CliError>) -> Exit {
        conclude(self.try_run(carry_out).await)
    }

    /// Likewise for a command that has something to print also when it ends with an error.
    pub async fn run_to_verdict(
        self,
        carry_out: impl AsyncFnOnce(&mut Management) -> Result<(Printed, Result<(), CliError>), CliError>,
    ) -> Exit {
        conclude(
            async {
                let mut management = Management::of(&self.target.resolve()?).await?;
                let (printed, verdict) = carry_out(&mut management).await?;
                self.output.printed(printed)?;
                verdict
            }
            .await,
        )
    }

    async fn try_run(
        self,
        carry_out: impl AsyncFnOnce(&mut Management) -> Result<Printed, CliError>,
    ) -> Result<(), CliError> {
        let mut management = Management::of(&self.target.resolve()?).await?;
        self.output.printed(carry_out(&mut management).await?)
    }
}

/// A connection to one node's management surface.
pub struct Management {
    connection: Connection,
}

impl Management {
    /// Connects to the first node of `target` that answers.
    pub async fn of(target: &Target) -> Result<Self, CliError> {
        let connection = Connection::of(target).await?;
        Ok(Self { connection })
    }

    /// Connects to `url`, for example `http://127.0.0.1:7600`; each answer may take `timeout`.
    pub async fn connect(url: &str, credentials: Credentials, timeout: Duration) -> Result<Self, Status> {
        let connection = Connection { channel: connect::to(url, timeout).await?, credentials: Some(credentials) };
        Ok(Self { connection })
    }

    /// Warns of the functions of `env` that a change of sign-in may have left open.
    pub async fn warn_of_open_functions(&self, env: &str) {
        crate::doctor::warn_of_open_functions(&self.connection, env).await;
    }

    /// The connection, for clients of other services.
    pub(crate) fn channel(&self) -> Channel {
        self.connection.channel()
    }

    /// A request for `method`, such as `Cluster/Status`, with the caller's credentials.
    pub(crate) fn signed<T>(&self, method: &str, message: T) -> Result<Request<T>, Status> {
        self.connection.signed(method, message)
    }
}
