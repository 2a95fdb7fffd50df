//! Refuses the commands that need the server, on systems that it does not run on.

use clap::{Arg, ArgMatches, Command};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};

const NAMES: [&str; 5] = ["serve", "dev", "bench", "config", "recovery"];

fn placeholder(name: &'static str) -> Command {
    let arguments = Arg::new("arguments")
        .num_args(0..)
        .allow_hyphen_values(true);
    let command = Command::new(name).hide(true).disable_help_flag(true);
    command.arg(arguments)
}

pub(super) fn add(client: Command) -> Command {
    client
        .subcommands(NAMES.map(placeholder))
        .mut_subcommand("cluster", |cluster| {
            cluster.subcommand(placeholder("recover"))
        })
}

pub(super) fn run(matches: &ArgMatches) -> Option<Exit> {
    let name = match matches.subcommand()? {
        ("cluster", cluster) if cluster.subcommand_name() == Some("recover") => "cluster recover",
        (name, _) => NAMES.into_iter().find(|known| *known == name)?,
    };
    Some(conclude(Err(CliError::usage(format!(
        "`yunbase {name}` needs Linux, and this build has only the client commands; run it in WSL 2, a container or a server"
    )))))
}
