//! The commands that run or repair a production node, and therefore need Linux.

use clap::{ArgMatches, Command};
use yunbase_cli::exit::Exit;

use super::{export_discarded, recover, recovery, serve, setup};

/// Adds them to the client commands.
pub(super) fn add(client: Command) -> Command {
    client
        .subcommand(serve::command())
        .subcommand(setup::command())
        .subcommand(recovery::command())
        .mut_subcommand("cluster", |cluster| {
            cluster.subcommand(recover::command()).subcommand(export_discarded::command())
        })
}

/// Runs the command if it is one of them.
pub(super) fn run(matches: &ArgMatches) -> Option<Exit> {
    Some(match matches.subcommand() {
        Some(("serve", matches)) => serve::run(matches),
        Some(("cluster", cluster)) if cluster.subcommand_name() == Some("recover") => {
            recover::run(cluster.subcommand_matches("recover").unwrap_or(cluster))
        }
        Some(("cluster", cluster)) if cluster.subcommand_name() == Some(export_discarded::NAME) => {
            export_discarded::run(cluster.subcommand_matches(export_discarded::NAME).unwrap_or(cluster))
        }
        Some(("setup", matches)) => setup::run(matches),
        Some(("recovery", matches)) => recovery::run(matches),
        _ => return None,
    })
}
