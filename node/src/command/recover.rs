//! `yunbase cluster recover`: it opens a data folder, so it is not among the client commands.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches as _};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::moment::shown;
use yunbase_cli::output::OutputArgs;

use super::recovery::owner::become_owner_of;
use super::serve::{end_as_it_is, exit_of};
use crate::recovery::{Replica, Survivor};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Args)]
struct RecoverArgs {
    /// Data folder of the surviving node, which must be stopped
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Show what may be lost without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Confirm that the other nodes are lost for good
    #[arg(long)]
    yes: bool,
}

pub(super) fn command() -> Command {
    let about = "Make a stopped node a cluster of one, after quorum is lost for good";
    RecoverArgs::augment_args(Command::new("recover")).about(about)
}

/// Runs the command, and ends the process: RocksDB's threads must not meet an ordinary exit.
pub(super) fn run(matches: &ArgMatches) -> Exit {
    let parsed = (RecoverArgs::from_arg_matches(matches), OutputArgs::from_arg_matches(matches));
    let (Ok(args), Ok(output)) = parsed else {
        return Exit::Usage;
    };
    if let Err(error) = become_owner_of(&args.data_dir) {
        return conclude(Err(error));
    }
    match tokio::runtime::Runtime::new() {
        Ok(runtime) => end_as_it_is(conclude(runtime.block_on(Box::pin(recover(&args, output))))),
        Err(error) => conclude(Err(CliError::failed(format!("cannot start the runtime: {error}")))),
    }
}

#[allow(clippy::needless_pass_by_value, reason = "its shape is that of `map_err`")]
fn failed(error: anyhow::Error) -> CliError {
    CliError::new(exit_of(&error), format!("{error:#}"))
}

async fn recover(args: &RecoverArgs, output: OutputArgs) -> Result<(), CliError> {
    let survivor = Survivor::open(&args.data_dir).await.map_err(failed)?;
    explain(&survivor);
    let refusal = refusal(&survivor, args).await;
    if refusal.is_some() || args.dry_run {
        survivor.close().await;
    } else {
        survivor.recover().await.map_err(failed)?;
        eprintln!(
            "Start this node, run `yunbase storage verify` for each environment, and join new nodes with empty data folders."
        );
    }
    if let Some(refusal) = refusal {
        return Err(CliError::new(Exit::Unsafe, refusal));
    }
    let groups = survivor.replicas.iter().map(|replica| {
        json!({
            "group": replica.group,
            "has_replica": replica.is_member,
            "last_change": replica.last_change_ms.map(shown),
            "environments": replica.environments,
            "in_transit": replica.in_transit,
        })
    });
    output.value(&json!({
        "dry_run": args.dry_run,
        "node": survivor.own.id,
        "removed": survivor.others.iter().map(|node| node.id).collect::<Vec<_>>(),
        "backup_repository": survivor.repository,
        "groups": groups.collect::<Vec<Value>>(),
    }))
}

async fn refusal(survivor: &Survivor, args: &RecoverArgs) -> Option<String> {
    if args.dry_run {
        return None;
    }
    for node in &survivor.others {
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(&node.peer_address));
        if matches!(connected.await, Ok(Ok(_))) {
            return Some(format!(
                "node {} accepts connections at {}; stop it first, because two clusters would result",
                node.id, node.peer_address
            ));
        }
    }
    (!args.yes).then(|| "nothing was changed; add --yes to confirm".to_owned())
}

/// Says what may be lost.
fn explain(survivor: &Survivor) {
    let others: Vec<String> = survivor.others.iter().map(|node| node.id.to_string()).collect();
    let others = if others.is_empty() { "none".to_owned() } else { others.join(", ") };
    eprintln!("Node {} becomes the only member. Removed for good: {others}.", survivor.own.id);
    eprintln!("This may be lost:");
    for Replica { group, is_member, last_change_ms, environments, in_transit } in &survivor.replicas {
        let (moving, environments): (Vec<_>, Vec<_>) =
            environments.iter().cloned().partition(|env| *is_member && in_transit.contains(env));
        for env in moving {
            eprintln!(
                "  {env}: ALL DATA, because this node has only part of its move between groups; recover another node, or restore it with --as"
            );
        }
        let what = match group {
            0 => "environments, keys and operators".to_owned(),
            _ if environments.is_empty() => continue,
            _ => environments.join(", "),
        };
        match (is_member, last_change_ms) {
            (true, Some(at_ms)) => eprintln!("  {what}: writes after {}", shown(*at_ms)),
            (true, None) => eprintln!("  {what}: recent writes"),
            (false, _) => {
                eprintln!("  {what}: ALL DATA, because this node has no replica of group {group}");
            }
        }
    }
    eprintln!("  files whose chunks were stored only on the other nodes");
    if let Some(repository) = &survivor.repository {
        eprintln!("The backups in {repository} may have these writes. Compare the times with `yunbase backup list`.");
        eprintln!(
            "The recovered cluster starts new timelines, so restore the present ones with `yunbase backup restore --timeline`."
        );
    }
}
