//! The command line: one binary for the node, the development cluster, and everything that talks to them.
//!
//! Results go to standard output, everything else to standard error; nothing prompts; each command ends with
//! one of the codes of [`exit::Exit`].

pub mod bench;
pub mod cluster;
pub mod config;
pub mod db;
pub mod deploy;
pub mod dev;
mod ejson;
pub mod env;
pub mod environment;
pub mod exit;
pub mod export;
pub mod failure;
pub mod functions;
pub mod import;
mod index_wait;
mod json_file;
pub mod key;
pub mod management;
#[cfg(test)]
mod management_fake;
mod moment;
pub mod operators;
pub mod output;
mod progress;
mod replica_digests;
pub mod rules;
pub mod serve;
pub mod status;
pub mod storage;
pub mod target;
pub mod users;

use std::future::Future;

use clap::{ArgMatches, Args as _, Command};
use futures::future::LocalBoxFuture;

use exit::Exit;

fn command() -> Command {
    Command::new("yunbase")
        .about("Self-hosted Mini Program cloud: document database, file storage, functions and console in one binary")
        .version(env!("CARGO_PKG_VERSION"))
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommand(serve::command())
        .subcommand(dev::DevCommand::augment_args(Command::new("dev").about("Run a development cluster on this machine")))
        .subcommand(status::StatusCommand::augment_args(Command::new("status").about("Show nodes, groups, leaders and lag")))
        .subcommand(db::DbCommand::augment_args(Command::new("db").about("Manage documents, collections and indexes; import and export data")))
        .subcommand(functions::FunctionCommand::augment_args(Command::new("fn").about("Manage cloud functions: calls, logs, versions, settings")))
        .subcommand(deploy::DeployCommand::augment_args(Command::new("deploy").about("Deploy the cloud functions of a project atomically")))
        .subcommand(storage::StorageCommand::augment_args(Command::new("storage").about("Manage the files of an environment")))
        .subcommand(users::UserCommand::augment_args(Command::new("user").about("Manage the end users of an environment")))
        .subcommand(users::AuthCommand::augment_args(Command::new("auth").about("Configure sign-in for end users")))
        .subcommand(rules::RulesCommand::augment_args(Command::new("rules").about("Manage security rules for end-user access")))
        .subcommand(bench::BenchCommand::augment_args(Command::new("bench").about("Benchmark a cluster")))
        .subcommand(cluster::ClusterCommand::augment_args(Command::new("cluster").about("Manage cluster membership and leadership")))
        .subcommand(env::EnvCommand::augment_args(Command::new("env").about("Manage environments")))
        .subcommand(key::KeyCommand::augment_args(Command::new("key").about("Manage secret keys")))
        .subcommand(operators::LoginCommand::augment_args(Command::new("login").about("Sign in as an operator")))
        .subcommand(operators::LogoutCommand::augment_args(Command::new("logout").about("Sign out")))
        .subcommand(operators::WhoAmICommand::augment_args(Command::new("whoami").about("Show the identity that commands run as")))
        .subcommand(operators::OperatorCommand::augment_args(Command::new("operator").about("Manage operator accounts")))
        .subcommand(operators::AuditCommand::augment_args(Command::new("audit").about("Show the audit log")))
        .subcommand(config::command())
}

/// Runs the command line of this process.
pub fn run() -> Exit {
    let matches = match command().try_get_matches() {
        Ok(matches) => matches,
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() {
                Exit::Usage
            } else {
                Exit::Ok
            };
        }
    };
    match matches.subcommand() {
        Some(("serve", matches)) => serve::run(matches),
        Some(("config", matches)) => match matches.subcommand() {
            Some(("explain", matches)) => config::explain(matches),
            _ => Exit::Usage,
        },
        Some(("dev", matches)) => parsed(matches, dev::DevCommand::run),
        Some(("db", matches)) => parsed(matches, db::DbCommand::run),
        Some(("fn", matches)) => parsed(matches, functions::FunctionCommand::run),
        Some(("deploy", matches)) => parsed(matches, deploy::DeployCommand::run),
        Some(("storage", matches)) => parsed(matches, storage::StorageCommand::run),
        Some(("user", matches)) => parsed(matches, users::UserCommand::run),
        Some(("auth", matches)) => parsed(matches, users::AuthCommand::run),
        Some(("rules", matches)) => parsed(matches, rules::RulesCommand::run),
        Some(("bench", matches)) => parsed(matches, bench::BenchCommand::run),
        Some(("status", matches)) => parsed(matches, status::StatusCommand::run),
        Some(("cluster", matches)) => parsed(matches, cluster::ClusterCommand::run),
        Some(("env", matches)) => parsed(matches, env::EnvCommand::run),
        Some(("key", matches)) => parsed(matches, key::KeyCommand::run),
        Some(("login", matches)) => parsed(matches, operators::LoginCommand::run),
        Some(("logout", matches)) => parsed(matches, operators::LogoutCommand::run),
        Some(("whoami", matches)) => parsed(matches, operators::WhoAmICommand::run),
        Some(("operator", matches)) => parsed(matches, operators::OperatorCommand::run),
        Some(("audit", matches)) => parsed(matches, operators::AuditCommand::run),
        _ => Exit::Usage,
    }
}

fn parsed<C, F>(matches: &ArgMatches, run: fn(C) -> F) -> Exit
where
    C: clap::FromArgMatches,
    F: Future<Output = Exit> + 'static,
{
    match C::from_arg_matches(matches) {
        // Of one type: the runtime's code around a command is compiled once, and not once for each.
        Ok(command) => in_runtime(Box::pin(run(command))),
        Err(error) => {
            let _ = error.print();
            Exit::Usage
        }
    }
}

/// Runs a client-side command on a runtime of its own.
fn in_runtime(command: LocalBoxFuture<'static, Exit>) -> Exit {
    match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime.block_on(command),
        Err(error) => {
            eprintln!("error: cannot start the runtime: {error}");
            Exit::Failed
        }
    }
}
