//! Refuses the commands for production nodes on systems other than Linux.

use clap::{Arg, ArgMatches, Command};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};

const NAMES: &[&str] = &["serve", "setup", "recovery"];

fn placeholder(name: &'static str) -> Command {
    let arguments = Arg::new("arguments").num_args(0..).allow_hyphen_values(true);
    let command = Command::new(name).hide(true).disable_help_flag(true);
    command.arg(arguments)
}

pub(super) fn add(client: Command) -> Command {
    client
        .subcommands(NAMES.iter().copied().map(placeholder))
        .mut_subcommand("cluster", |cluster| cluster.subcommands(["recover", "export-discarded"].map(placeholder)))
}

pub(super) fn run(matches: &ArgMatches) -> Option<Exit> {
    let name = match matches.subcommand()? {
        ("cluster", cluster) if cluster.subcommand_name() == Some("recover") => "cluster recover",
        ("cluster", cluster) if cluster.subcommand_name() == Some("export-discarded") => "cluster export-discarded",
        (name, _) => NAMES.iter().copied().find(|known| *known == name)?,
    };
    Some(conclude(Err(CliError::usage(format!(
        "`yunbase {name}` needs Linux; run it on a server, in a container or in WSL 2, or use `yunbase dev` for development on this machine"
    )))))
}
