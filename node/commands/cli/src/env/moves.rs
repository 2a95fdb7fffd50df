//! `yunbase env move` and `yunbase env moves`.

use std::time::{Duration, Instant};

use clap::Subcommand;
use serde_json::{Value, json};
use yunbase_client::proto::placement_client::PlacementClient;
use yunbase_client::proto::{EnvironmentMove, ListMovesRequest, MoveEnvironmentRequest};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed, would};

const POLL: Duration = Duration::from_millis(200);

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Move an environment to another Raft group while it keeps serving, and wait for completion
    Move {
        /// Environment name
        name: String,
        /// The group to move it to
        #[arg(long)]
        group: u32,
        /// Seconds to wait; the move continues without the command
        #[arg(long, default_value_t = 3600, value_name = "SECONDS")]
        wait: u64,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List the last move of each environment, up to 100
    Moves,
}

impl Verb {
    pub(super) async fn run(self, management: &Management) -> Result<Printed, CliError> {
        let Self::Move { name, group, wait, change } = self else {
            return Ok(Printed::Rows(list(management, "").await?.iter().map(row).collect()));
        };
        let request = MoveEnvironmentRequest { env: name.clone(), group, dry_run: change.dry_run };
        let request = management.signed("Placement/MoveEnvironment", request)?;
        let mut last = PlacementClient::new(management.channel()).move_environment(request).await?.into_inner();
        let (from, began) = (last.from_group, Instant::now());
        if change.dry_run {
            return Ok(would(match from == group {
                true => format!("change nothing: environment {name} is in group {group}"),
                false => format!("move environment {name} from group {from} to group {group}"),
            }));
        }
        while last.state == "moving" && began.elapsed() < Duration::from_secs(wait) {
            tokio::time::sleep(POLL).await;
            // A node without a quorum may still list the move before this one.
            let listed = list(management, &name).await?.pop();
            last = listed.filter(|listed| listed.began_at_ms >= last.began_at_ms).unwrap_or(last);
        }
        let (exit, problem) = match last.state.as_str() {
            _ if last.to_group != group => (Exit::Conflict, format!("has since been sent to group {}", last.to_group)),
            "done" => return Ok(Printed::Value(row(&last))),
            "moving" => {
                (Exit::Failed, format!("is still moving after {wait} seconds; run the command again to keep waiting"))
            }
            _ => (Exit::Failed, format!("was not moved, and stays in group {from}: {}", last.error)),
        };
        Err(CliError::new(exit, format!("environment {name} {problem}")))
    }
}

async fn list(management: &Management, env: &str) -> Result<Vec<EnvironmentMove>, CliError> {
    let request = management.signed("Placement/ListMoves", ListMovesRequest { env: env.to_owned() })?;
    Ok(PlacementClient::new(management.channel()).list_moves(request).await?.into_inner().moves)
}

fn row(one: &EnvironmentMove) -> Value {
    json!({
        "environment": one.env, "from_group": one.from_group, "group": one.to_group, "state": one.state,
        "paused_ms": one.paused_ms, "error": Some(&one.error).filter(|error| !error.is_empty()),
    })
}
