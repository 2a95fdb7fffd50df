//! `yunbase cluster groups` and `yunbase cluster balance`.

use clap::{Subcommand, ValueEnum};
use serde_json::{Value, json};
use yunbase_client::proto::placement_client::PlacementClient;
use yunbase_client::proto::{Balance, BalanceStep, GetBalanceRequest, SetBalancingRequest, SetGroupCountRequest};

use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed, would};

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// List the data groups with their load, or set their number
    Groups {
        /// The number of groups that take environments; missing ones are created, and balancing empties surplus ones
        count: Option<u32>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Show the steps that would balance environments, replicas and leaders, or turn automatic balancing on or off
    Balance {
        /// Whether the cluster runs the steps by itself
        mode: Option<Mode>,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Mode {
    On,
    Off,
}

impl Verb {
    pub(super) async fn run(self, management: &Management) -> Result<Printed, CliError> {
        let mut client = PlacementClient::new(management.channel());
        let get_balance = || management.signed("Placement/GetBalance", GetBalanceRequest {});
        match self {
            Self::Groups { count: None, .. } => Ok(groups(client.get_balance(get_balance()?).await?.get_ref())),
            Self::Groups { count: Some(count), change } => {
                let request = SetGroupCountRequest { count, dry_run: change.dry_run };
                let request = management.signed("Placement/SetGroupCount", request)?;
                let created = client.set_group_count(request).await?.get_ref().created;
                Ok(match change.dry_run {
                    true => would(format!("use {count} groups, of which {created} are new")),
                    false => Printed::Value(json!({ "groups": count, "created": created })),
                })
            }
            Self::Balance { mode: None, .. } => {
                let balance = client.get_balance(get_balance()?).await?.into_inner();
                eprintln!("{}", summary(&balance));
                Ok(Printed::Rows(balance.steps.iter().map(step).collect()))
            }
            Self::Balance { mode: Some(mode), change } => {
                let automatic = mode == Mode::On;
                if change.dry_run {
                    return Ok(would(format!("turn automatic balancing {}", on_or_off(automatic))));
                }
                client
                    .set_balancing(management.signed("Placement/SetBalancing", SetBalancingRequest { automatic })?)
                    .await?;
                Ok(Printed::Value(json!({ "automatic": automatic })))
            }
        }
    }
}

fn on_or_off(automatic: bool) -> &'static str {
    if automatic { "on" } else { "off" }
}

fn groups(balance: &Balance) -> Printed {
    let rows = balance.groups.iter().map(|load| {
        json!({
            "group": load.group, "in_use": load.group <= balance.group_count, "nodes": load.nodes,
            "environments": load.environments, "bytes": load.bytes, "ops_per_s": load.operations_per_second.round() as u64,
        })
    });
    Printed::Rows(rows.collect())
}

fn summary(balance: &Balance) -> String {
    let state = match balance.waiting_for.as_str() {
        "unreachable_node" => "a node is unreachable, so the plan is incomplete",
        "leaving_node" => "no step can begin while a node is being removed",
        "" if balance.steps.is_empty() => "the cluster is balanced",
        "" if balance.automatic => "these steps remain",
        "" => "run these steps with `yunbase cluster balance on`",
        _ => "no step can begin until all replicas are in place",
    };
    format!("automatic balancing is {}; {state}", on_or_off(balance.automatic))
}

fn step(step: &BalanceStep) -> Value {
    let (name, place) = match step.env.is_empty() {
        true => (format!("group {}", step.group), "node"),
        false => (step.env.clone(), "group"),
    };
    json!({ "move": step.kind, "name": name, "between": format!("{place}s"), "from": step.from, "to": step.to })
}
