//! `yunbase config explain`, and the command-line flag for each configuration key.

use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Command};
use yunbase_cli::exit::Exit;
use yunbase_cli::output::line;

use crate::config::{Config, ConfigError, KEYS, Layers, Source};

/// Adds `--config` and one flag for each configuration key.
pub(crate) fn with_flags(command: Command) -> Command {
    let command = command.arg(
        Arg::new("config")
            .long("config")
            .value_name("FILE")
            .env("YUNBASE_CONFIG")
            .value_parser(clap::value_parser!(PathBuf))
            .help("TOML configuration file"),
    );
    KEYS.iter().fold(command, |command, key| {
        // Not clap's own default, which would take precedence over the file.
        let help = match key.default {
            "" => key.help.to_owned(),
            default => format!("{} [default: {default}]", key.help),
        };
        let flag = Arg::new(key.name).long(key.flag()).help(help);
        let flag = flag.value_name("VALUE").action(ArgAction::Set);
        command.arg(match key.default {
            "false" => flag.num_args(0..=1).default_missing_value("true"),
            _ => flag,
        })
    })
}

/// The layers that the command line, the environment and the file make.
pub(crate) fn layers(matches: &ArgMatches) -> Result<Layers, ConfigError> {
    layers_of(matches.get_one::<PathBuf>("config").map(PathBuf::as_path), matches)
}

/// The same with `file` in place of `--config`.
pub(super) fn layers_of(file: Option<&Path>, matches: &ArgMatches) -> Result<Layers, ConfigError> {
    let mut layers = Layers::defaults();
    if let Some(path) = file {
        layers = layers.with_file(path)?;
    }
    layers = layers.with_environment(|name| std::env::var(name).ok())?;
    for key in KEYS {
        if let Some(value) = matches.get_one::<String>(key.name) {
            layers.set(key.name, value.clone(), Source::Flag)?;
        }
    }
    Ok(layers)
}

/// The `config` command.
pub(crate) fn command() -> Command {
    let explain = with_flags(Command::new("explain").about("Print every configuration key with its value and source"))
        .arg(
            Arg::new("output").short('o').value_parser(["table", "json"]).default_value("table").help("output format"),
        );
    Command::new("config").about("Inspect the configuration of a node").subcommand_required(true).subcommand(explain)
}

/// Runs `config explain`.
pub(crate) fn explain(matches: &ArgMatches) -> Exit {
    let layers = match layers(matches) {
        Ok(layers) => layers,
        Err(error) => {
            eprintln!("error: {error}");
            return Exit::Usage;
        }
    };
    let lines = layers.explain();
    if matches.get_one::<String>("output").is_some_and(|form| form == "json") {
        match serde_json::to_string_pretty(&lines) {
            Ok(text) => line(format_args!("{text}")),
            Err(error) => {
                eprintln!("error: {error}");
                return Exit::Failed;
            }
        }
    } else {
        for key in &lines {
            line(format_args!("{:<26} {:<28} {:<12} {}", key.name, key.value, key.source, key.help));
        }
    }
    match Config::from_layers(&layers) {
        Ok(_) => Exit::Ok,
        Err(error) => {
            eprintln!("error: {error}");
            Exit::Usage
        }
    }
}
