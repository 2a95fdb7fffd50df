//! `yunbase cluster`: adding and removing nodes, leadership, and replica consistency checks.

mod balance;
mod token;
mod upgrade;

use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use serde_json::json;
use tonic::Code;
use yunbase_client::proto::remove_node_response::State;
use yunbase_client::proto::{
    GroupStatus, RemoveNodeRequest, RemoveNodeResponse, StatusRequest, StatusResponse, TransferLeaderRequest,
};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::{Management, ManagementArgs};
use crate::output::{ChangeArgs, Printed, would};
use crate::replica_digests::compare;

/// Pause between looks whether a node has left.
const REMOVAL_PAUSE: Duration = Duration::from_millis(300);
/// The minimum interval between two progress lines.
const REMOVAL_LINE_INTERVAL: Duration = Duration::from_secs(2);

/// Manage cluster membership and leadership.
#[derive(Debug, Args)]
pub struct ClusterCommand {
    #[command(flatten)]
    shared: ManagementArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Print a join token for a new node, as plain text unless -o selects JSON; or list and revoke tokens
    Token(token::TokenArgs),
    /// Transfer the leadership of a group to another voter
    Transfer {
        /// Group id
        group: u32,
        /// Id of the new leader node
        node: u64,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Permanently remove a node, running or not, and wait for completion; its groups and files move to other nodes first
    Remove {
        /// Node id
        node: u64,
        /// Seconds to wait for its groups and files to move; rerun the command to continue waiting
        #[arg(long, default_value_t = 120, value_name = "SECONDS")]
        wait: u64,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Check that stopping a node keeps everything available; exits with 6 if it would not
    CanStop {
        /// Node id
        node: u64,
    },
    #[command(flatten)]
    Balance(balance::Verb),
    /// Show or finalize a rolling upgrade
    #[command(subcommand)]
    Upgrade(upgrade::Verb),
    /// Compare the state digests of all replicas at the same log index
    Digest {
        /// Compare only this group
        #[arg(long)]
        group: Option<u32>,
        /// Maximum number of attempts to find all replicas at the same log index
        #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        attempts: u32,
    },
}

impl ClusterCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        let Self { shared, verb } = self;
        if let Verb::Digest { group, attempts } = verb {
            return shared.run_to_verdict(async |management| compare(management, group, attempts).await).await;
        }
        shared.run(async |management| carry_out(verb, management).await).await
    }
}

async fn carry_out(verb: Verb, management: &mut Management) -> Result<Printed, CliError> {
    match verb {
        Verb::Token(token) => token.carry_out(management).await,
        Verb::CanStop { node } => upgrade::can_stop(management, node).await,
        Verb::Balance(verb) => verb.run(management).await,
        Verb::Upgrade(verb) => verb.run(management).await,
        Verb::Transfer { group, node, change } => {
            if change.dry_run {
                let status = management.status(StatusRequest {}).await?;
                return transfer(&status, group, node);
            }
            management.transfer_leader(TransferLeaderRequest { group, node }).await?;
            Ok(Printed::Value(json!({ "group": group, "leader": node })))
        }
        Verb::Remove { node, wait, change } => {
            if change.dry_run {
                let dry_run = true;
                let request = RemoveNodeRequest { node, dry_run };
                management.remove_node(request).await?;
                return Ok(would(format!("remove node {node} from the cluster")));
            }
            remove(management, node, Duration::from_secs(wait)).await
        }
        Verb::Digest { group, attempts } => {
            let (printed, verdict) = compare(management, group, attempts).await?;
            verdict.map(|()| printed)
        }
    }
}

/// Asks for the removal until it is done.
async fn remove(management: &mut Management, node: u64, wait: Duration) -> Result<Printed, CliError> {
    let given_up = Instant::now() + wait;
    let mut left = None;
    let mut line_at = Instant::now() + REMOVAL_LINE_INTERVAL;
    loop {
        let dry_run = false;
        let asked = management.remove_node(RemoveNodeRequest { node, dry_run });
        match asked.await {
            Ok(removal) if removal.state() == State::Removed => {
                return Ok(Printed::Value(json!({ "removed": node })));
            }
            Ok(removal) => left = Some(what_is_left(&removal)),
            // Leaders change in the course of it.
            Err(status) if left.is_some() && status.code() == Code::Unavailable => {}
            Err(status) => return Err(status.into()),
        }
        let now = Instant::now();
        if now >= given_up {
            return Err(CliError::new(
                Exit::Unavailable,
                format!(
                    "node {node} is still leaving: {}; removal continues in the background, rerun the command to wait for it",
                    left.unwrap_or_default()
                ),
            ));
        }
        if now >= line_at
            && let Some(left) = &left
        {
            line_at = now + REMOVAL_LINE_INTERVAL;
            eprintln!("node {node} is leaving: {left}");
        }
        tokio::time::sleep(REMOVAL_PAUSE).await;
    }
}

/// What a leaving node still has to hand over, in words.
fn what_is_left(removal: &RemoveNodeResponse) -> String {
    let mut told = Vec::new();
    if !removal.groups.is_empty() {
        told.push(format!("still a member of groups {:?}", removal.groups));
    }
    if !removal.groups_with_files.is_empty() {
        let groups = &removal.groups_with_files;
        told.push(format!("files of groups {groups:?} may still need it"));
    }
    if removal.missing_copies > 0 {
        let copies = removal.missing_copies;
        told.push(format!("{copies} chunk replicas are missing"));
    }
    if removal.older_uploads > 0 {
        let uploads = removal.older_uploads;
        told.push(format!("{uploads} earlier uploads are still in progress"));
    }
    told.extend(removal.problems.iter().cloned());
    match told.is_empty() {
        true => "all data has moved".to_owned(),
        false => told.join("; "),
    }
}

/// What a transfer would do, judged by the status.
fn transfer(status: &StatusResponse, group: u32, node: u64) -> Result<Printed, CliError> {
    let not_found = |message: String| CliError::new(Exit::NotFound, message);
    let found: &GroupStatus = status
        .groups
        .iter()
        .find(|known| known.id == group)
        .ok_or_else(|| not_found(format!("group {group} does not exist")))?;
    if !found.replicas.iter().any(|replica| replica.voter && replica.node == node) {
        return Err(not_found(format!("node {node} is not a voter of group {group}")));
    }
    let what = match found.leader {
        0 => format!("make node {node} the leader of group {group}, which currently has no leader"),
        leader if leader == node => {
            format!("change nothing: node {node} is already the leader of group {group}")
        }
        leader => {
            format!("transfer the leadership of group {group} from node {leader} to node {node}")
        }
    };
    Ok(would(what))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::management_fake::Fake;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        cluster: ClusterCommand,
    }

    async fn cluster(fake: &Fake, words: &[&str]) -> Result<Printed, CliError> {
        let parsed = Cli::try_parse_from(["cluster"].iter().chain(words));
        let command = parsed.map_err(|error| CliError::usage(error.to_string()))?;
        carry_out(command.cluster.verb, &mut fake.management().await).await
    }

    #[tokio::test]
    async fn a_token_is_a_bare_line() {
        let fake = Fake::start().await;
        let printed = cluster(&fake, &["token"]).await.unwrap();
        assert_eq!(printed, Printed::Text("token", "yb1.token".into()));
    }

    #[tokio::test]
    async fn a_dry_transfer_tells_and_refuses_what_cannot_be() {
        let fake = Fake::start().await;
        let exit = async |words: &[&str]| cluster(&fake, words).await.unwrap_err().exit;
        let transfer = ["transfer", "1", "2", "--dry-run"];
        let printed = cluster(&fake, &transfer).await.unwrap();
        assert!(printed.to_string().contains("from node 1 to node 2"));
        let same = ["transfer", "1", "1", "--dry-run"];
        let printed = cluster(&fake, &same).await.unwrap();
        assert!(printed.to_string().contains("change nothing"));
        assert_eq!(exit(&["transfer", "7", "2", "--dry-run"]).await, Exit::NotFound);
        assert_eq!(exit(&["transfer", "1", "7", "--dry-run"]).await, Exit::NotFound);
        assert_eq!(fake.changes(), 0);
        let printed = cluster(&fake, &["transfer", "1", "2"]).await.unwrap();
        assert_eq!(printed, Printed::Value(json!({ "group": 1, "leader": 2 })));
        assert_eq!(fake.changes(), 1);
    }

    #[tokio::test]
    async fn a_removal_is_asked_for_until_it_is_done() {
        let fake = Fake::start().await;
        let printed = cluster(&fake, &["remove", "3", "--dry-run"]).await.unwrap();
        assert!(printed.to_string().contains("remove node 3"), "{printed}");
        assert_eq!(fake.changes(), 0);
        let late = cluster(&fake, &["remove", "3", "--wait", "0"]).await;
        let late = late.unwrap_err();
        assert_eq!(late.exit, Exit::Unavailable);
        for told in ["groups [1]", "files of groups [2]", "7 chunk replicas", "node 1: full"] {
            assert!(late.message.contains(told), "{late}");
        }
        let printed = cluster(&fake, &["remove", "3"]).await.unwrap();
        assert_eq!(printed, Printed::Value(json!({ "removed": 3 })));
        assert_eq!(fake.changes(), 1);
        for words in [&["remove", "1"][..], &["remove", "1", "--dry-run"]] {
            let refused = cluster(&fake, words).await.unwrap_err();
            assert_eq!(refused.exit, Exit::Unsafe, "{refused}");
        }
    }
}
