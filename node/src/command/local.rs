//! The commands that link the server and run on every system: `dev` with its nodes, `bench` and `config`.

use clap::{ArgMatches, Args as _, Command};
use yunbase_bench as bench;
use yunbase_cli::exit::Exit;
use yunbase_project::dev;

use super::{config, serve};

/// Adds them to the client commands.
pub(super) fn add(client: Command) -> Command {
    client
        .subcommand(serve::development_command())
        .subcommand(dev::DevCommand::augment_args(
            Command::new("dev").about("Run a development cluster on this machine"),
        ))
        .subcommand(bench::BenchCommand::augment_args(Command::new("bench").about("Benchmark a cluster")))
        .subcommand(config::command())
}

/// Runs the command if it is one of them. `dev` itself is run with the other project commands.
pub(super) fn run(matches: &ArgMatches) -> Option<Exit> {
    Some(match matches.subcommand() {
        Some(("dev-node", matches)) => {
            if let Some(config) = matches.get_one::<std::path::PathBuf>("config").cloned() {
                std::thread::spawn(move || dev::limit_log_beside(&config));
            }
            serve::run_for_development(matches)
        }
        Some(("config", matches)) => match matches.subcommand() {
            Some(("explain", matches)) => config::explain(matches),
            _ => Exit::Usage,
        },
        Some(("bench", matches)) => bench::run_command(matches),
        _ => return None,
    })
}
