//! The commands: what they print, and how they end.

#![allow(clippy::print_stdout)]

mod runs;
mod simulate;
mod subject;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};
use jepsen_style_tests::{nemesis, workload};

/// Injects faults into real clusters and checks the recorded client histories
#[derive(Debug, Parser)]
#[command(name = "jepsen-style-tests", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List workloads and nemeses, marking those unavailable on this machine
    List,
    /// Run one workload
    Run(RunArguments),
    /// Run the short suite (at most 8 minutes)
    Suite {
        /// Run only these workloads; WORKLOAD:FAULT names one run by its first fault
        #[arg(long, value_delimiter = ',')]
        only: Vec<String>,
        /// Seconds of load in each run, instead of the suite's own
        #[arg(long)]
        time: Option<u64>,
        #[command(flatten)]
        common: Common,
    },
    /// Cycle through workloads and faults with new seeds
    Soak {
        /// Total duration in minutes
        #[arg(long, default_value_t = 60)]
        minutes: u64,
        /// Seed of the first run; incremented for each later run
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Duration of each run in seconds
        #[arg(long, default_value_t = 45)]
        time: u64,
        /// Run only these workloads
        #[arg(long, value_delimiter = ',')]
        workload: Vec<String>,
        #[command(flatten)]
        common: Common,
    },
    /// Check that every injected bug is detected (build both programs with `--features mutants`)
    Mutants {
        /// Run only these mutants
        #[arg(long, value_delimiter = ',')]
        only: Vec<String>,
        #[command(flatten)]
        common: Common,
    },
    /// Test consensus and the database with a simulated network, clock and disk
    Simulate {
        /// Single seed to run with an event trace, or the first seed with --seeds
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Number of seeds
        #[arg(long)]
        seeds: Option<u64>,
    },
    /// Recheck a recorded run and regenerate its report
    Render {
        /// Directory of the run
        folder: PathBuf,
    },
}

#[derive(Debug, Clone, Args)]
struct Common {
    /// Output directory
    #[arg(long, default_value = "target/chaos")]
    out: PathBuf,
    /// The `yunbase` binary to test [default: the one built next to this program]
    #[arg(long, env = "YUNBASE_BIN")]
    binary: Option<PathBuf>,
    /// Run all nodes on 127.0.0.1, as when not root; skips faults between hosts
    #[arg(long)]
    loopback: bool,
    /// Number of clients
    #[arg(long, default_value_t = 10)]
    clients: u64,
}

#[derive(Debug, Args)]
struct RunArguments {
    /// Workload that the clients run
    #[arg(long)]
    workload: String,
    /// Faults to inject, in rotation
    #[arg(long, value_delimiter = ',')]
    nemesis: Vec<String>,
    /// Number of nodes
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Duration in seconds
    #[arg(long, default_value_t = 60)]
    time: u64,
    /// Random seed for client operations and faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Injected bug to enable; requires a `yunbase` built with the mutants feature
    #[arg(long)]
    mutant: Option<String>,
    #[command(flatten)]
    common: Common,
}

/// Runs what the command line says.
pub(crate) fn main() -> ExitCode {
    let cli = Cli::parse();
    let done = match cli.command {
        Command::List => {
            list();
            Ok(true)
        }
        Command::Run(arguments) => runs::one(arguments),
        Command::Suite { only, time, common } => runs::suite(&only, time, &common),
        Command::Soak { minutes, seed, time, workload, common } => runs::soak(minutes, seed, time, &workload, &common),
        Command::Mutants { only, common } => runs::mutants(&only, &common),
        Command::Simulate { seed, seeds: Some(count) } => simulate::many(seed, count),
        Command::Simulate { seed, seeds: None } => simulate::one(seed),
        Command::Render { folder } => runs::render(&folder),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn list() {
    println!("workloads");
    for workload in workload::all() {
        println!("  {:<20} {}", workload.name(), workload.about());
    }
    println!("\nnemeses");
    for nemesis in nemesis::all() {
        let missing = match nemesis.needs().available() {
            Ok(()) => String::new(),
            Err(why) => format!(" (not available here: {why})"),
        };
        println!("  {:<20} {}{missing}", nemesis.name(), nemesis.about());
    }
}
