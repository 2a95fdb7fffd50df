//! `yunbase env delete`, `deleted`, `restore` and `purge`.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_client::proto::deletions_client::DeletionsClient;
use yunbase_client::proto::{
    DeleteEnvironmentRequest, DeletedEnvironment, ListDeletedEnvironmentsRequest, PurgeEnvironmentRequest,
    RestoreEnvironmentRequest,
};
use yunbase_server_proto::payments_client::PaymentsClient;
use yunbase_server_proto::{GetPayStatusRequest, PayPageRequest};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::moment::shown;
use crate::output::{ChangeArgs, Printed, print_warning, would};

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Delete an environment; it stops serving, and can be restored for a week
    Delete(Confirmed),
    /// List the deleted environments that can be restored
    Deleted,
    /// Restore a deleted environment
    Restore {
        /// Environment name
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Delete the data and keys of a deleted environment permanently, which frees its name and space
    Purge(Confirmed),
}

#[derive(Debug, Args)]
pub(super) struct Confirmed {
    /// Environment name
    name: String,
    #[command(flatten)]
    change: ChangeArgs,
    /// Confirm the deletion
    #[arg(long)]
    yes: bool,
}

impl Confirmed {
    /// What to print or refuse instead of doing `what`; `None` if it is to be done.
    fn instead(&self, what: String) -> Option<Result<Printed, CliError>> {
        match (self.change.dry_run, self.yes) {
            (true, _) => Some(Ok(would(what))),
            (false, false) => {
                Some(Err(CliError::new(Exit::Unsafe, format!("this would {what}; add --yes to confirm"))))
            }
            (false, true) => None,
        }
    }
}

fn row(env: &DeletedEnvironment) -> Value {
    json!({ "environment": env.name, "deleted": shown(env.deleted_at_ms), "expires": shown(env.expires_at_ms) })
}

async fn deleted(management: &Management) -> Result<Vec<DeletedEnvironment>, CliError> {
    let request = management.signed("Deletions/ListDeletedEnvironments", ListDeletedEnvironmentsRequest {})?;
    let mut client = DeletionsClient::new(management.channel());
    Ok(client.list_deleted_environments(request).await?.into_inner().environments)
}

async fn require_deleted(management: &Management, name: &str) -> Result<(), CliError> {
    match deleted(management).await?.iter().any(|env| env.name == name) {
        true => Ok(()),
        false => Err(CliError::new(
            Exit::NotFound,
            format!("there is no deleted environment `{name}`; `yunbase env deleted` lists them"),
        )),
    }
}

/// Whether `env` has undelivered notices or open orders; `None` if the node does not say.
async fn has_open_payments(management: &Management, env: &str) -> Option<bool> {
    let (mut client, env) = (PaymentsClient::new(management.channel()), env.to_owned());
    let request = management.signed("Payments/GetPayStatus", GetPayStatusRequest { env: env.clone() }).ok()?;
    let notices = client.get_pay_status(request).await.ok()?.get_ref().undelivered_notices;
    let request =
        management.signed("Payments/ListPayOrders", PayPageRequest { env, after: String::new(), limit: 1 }).ok()?;
    Some(notices > 0 || !client.list_pay_orders(request).await.ok()?.get_ref().orders.is_empty())
}

impl Verb {
    pub(super) async fn run(self, management: &mut Management) -> Result<Printed, CliError> {
        let mut client = DeletionsClient::new(management.channel());
        match self {
            Self::Delete(args) => {
                let name = args.name.clone();
                if has_open_payments(management, &name).await == Some(true) {
                    print_warning(format_args!(
                        "{name} has open orders or undelivered payment notices, which a purge loses; `yunbase wechat orders` and `notices` list them"
                    ));
                }
                if let Some(instead) = args.instead(format!("delete environment {name}, which stops all its apps")) {
                    let exists = super::environments(management).await?.iter().any(|env| env.name == name);
                    return match exists {
                        true => instead,
                        false => Err(CliError::new(Exit::NotFound, format!("environment `{name}` does not exist"))),
                    };
                }
                let request = management.signed("Deletions/DeleteEnvironment", DeleteEnvironmentRequest { name })?;
                Ok(Printed::Value(row(client.delete_environment(request).await?.get_ref())))
            }
            Self::Deleted => Ok(Printed::Rows(deleted(management).await?.iter().map(row).collect())),
            Self::Restore { name, change } if change.dry_run => {
                require_deleted(management, &name).await?;
                Ok(would(format!("restore environment {name}")))
            }
            Self::Restore { name, .. } => {
                let restored = json!({ "restored": name });
                let request = management.signed("Deletions/RestoreEnvironment", RestoreEnvironmentRequest { name })?;
                client.restore_environment(request).await?;
                Ok(Printed::Value(restored))
            }
            Self::Purge(args) => {
                let name = args.name.clone();
                if let Some(instead) =
                    args.instead(format!("permanently delete the data and keys of environment {name}"))
                {
                    return require_deleted(management, &name).await.and(instead);
                }
                let purged = json!({ "purged": name });
                let request = management.signed("Deletions/PurgeEnvironment", PurgeEnvironmentRequest { name })?;
                client.purge_environment(request).await?;
                Ok(Printed::Value(purged))
            }
        }
    }
}
