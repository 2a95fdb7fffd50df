//! The `yunbase` command: the list of subcommands, and those that run or describe a node.

mod chinese;
pub(crate) mod config;
mod examples;
#[cfg(target_os = "linux")]
mod export_discarded;
mod groups;
mod local;
#[cfg(target_os = "linux")]
mod recover;
#[cfg(target_os = "linux")]
mod recovery;
pub(crate) mod serve;
#[cfg_attr(not(target_os = "linux"), path = "command/no_server.rs")]
mod server;
#[cfg(target_os = "linux")]
mod setup;
mod stop;

use clap::{Arg, ArgMatches, Args as _, Command, value_parser};
use clap_complete::Shell;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::conclude;
use yunbase_cli::language::Language;
use yunbase_cli::{
    alert, backup, cluster, connect, db, dispatch, doctor, env, key, operators, policy, rules, status, storage, users,
};
use yunbase_project::{deploy, functions, init, site};

fn command() -> Command {
    command_in(Language::English)
}

fn command_in(language: Language) -> Command {
    let client = Command::new("yunbase")
        .about("Self-hosted Mini Program cloud: document database, file storage, functions and console in one binary")
        .version(env!("CARGO_PKG_VERSION"))
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommand(init::InitCommand::augment_args(Command::new("init").about("Create a sample Mini Program")))
        .subcommand(yunbase_migrate::MigrateCommand::augment_args(
            Command::new("migrate").about("Adapt an existing wx.cloud project to yunbase"),
        ))
        .subcommand(status::StatusCommand::augment_args(
            Command::new("status").about("Show nodes, groups, leaders and lag"),
        ))
        .subcommand(doctor::DoctorCommand::augment_args(
            Command::new("doctor").about("List what is unsafe or misconfigured, with the fix for each"),
        ))
        .subcommand(alert::AlertCommand::augment_args(
            Command::new("alert").about("Send alerts to a webhook, and list those that are firing"),
        ))
        .subcommand(db::DbCommand::augment_args(
            Command::new("db").about("Manage documents, collections and indexes; import and export data"),
        ))
        .subcommand(functions::FunctionCommand::augment_args(
            Command::new("fn").about("Manage cloud functions: calls, logs, versions, settings"),
        ))
        .subcommand(yunbase_cli::trace::TraceCommand::augment_args(
            Command::new("trace").about("Show why a request failed, or list the failed requests"),
        ))
        .subcommand(yunbase_mcp::McpCommand::augment_args(
            Command::new("mcp").about("Serve an environment and the manual to a coding agent"),
        ))
        .subcommand(deploy::DeployCommand::augment_args(
            Command::new("deploy").about("Deploy the functions, collections, indexes and rules of a project"),
        ))
        .subcommand(storage::StorageCommand::augment_args(
            Command::new("storage").about("Manage the files of an environment"),
        ))
        .subcommand(site::SiteCommand::augment_args(
            Command::new("site").about("Publish the static site of an environment"),
        ))
        .subcommand(yunbase_cli::upstreams::ServiceCommand::augment_args(
            Command::new("service").about("Manage the services that apps reach with callContainer"),
        ))
        .subcommand(yunbase_cli::upstreams::AiCommand::augment_args(
            Command::new("ai").about("Manage AI providers, and show their usage"),
        ))
        .subcommand(users::UserCommand::augment_args(
            Command::new("user").about("Manage the end users of an environment"),
        ))
        .subcommand(yunbase_cli::form::FormCommand::augment_args(
            Command::new("form").about("Let operators edit a collection in a form, without any other permission"),
        ))
        .subcommand(users::AuthCommand::augment_args(Command::new("auth").about("Configure sign-in for end users")))
        .subcommand(users::WechatCommand::augment_args(Command::new("wechat")))
        .subcommand(rules::RulesCommand::augment_args(
            Command::new("rules").about("Manage security rules for end-user access"),
        ))
        .subcommand(policy::PolicyCommand::augment_args(
            Command::new("policy").about("Manage sign-in methods, invoke rules and quotas"),
        ))
        .subcommand(cluster::ClusterCommand::augment_args(
            Command::new("cluster").about("Manage cluster membership and leadership"),
        ))
        .subcommand(backup::BackupCommand::augment_args(
            Command::new("backup").about("Back up and restore environments"),
        ))
        .subcommand(env::EnvCommand::augment_args(Command::new("env").about("Manage environments")))
        .subcommand(yunbase_cli::cert::CertCommand::augment_args(
            Command::new("cert").about("Show and renew the TLS certificate"),
        ))
        .subcommand(key::KeyCommand::augment_args(Command::new("key").about("Manage secret keys")))
        .subcommand(operators::LoginCommand::augment_args(Command::new("login").about("Sign in as an operator")))
        .subcommand(operators::LogoutCommand::augment_args(Command::new("logout").about("Sign out")))
        .subcommand(operators::WhoAmICommand::augment_args(
            Command::new("whoami").about("Show the identity that commands run as"),
        ))
        .subcommand(operators::OperatorCommand::augment_args(
            Command::new("operator").about("Manage operator accounts"),
        ))
        .subcommand(operators::AuditCommand::augment_args(Command::new("audit").about("Show the audit log")));
    let all = server::add(local::add(client)).mut_subcommands(|command| match command.get_name() {
        "serve" | "dev-node" | "dev" | "init" | "config" | "recovery" => command,
        _ => command.arg(connect::ca_file_flag()),
    });
    let shell = Arg::new("shell")
        .value_name("SHELL")
        .help("Shell to print the script for")
        .required(true)
        .value_parser(value_parser!(Shell));
    let completion = Command::new("completion").about("Print a shell completion script");
    let mut all = examples::add(all.subcommand(completion.arg(shell)), language);
    if language == Language::Chinese {
        all = chinese::translate(all, "");
    }
    groups::add(all, language)
}

fn print_completion(matches: &ArgMatches) -> Exit {
    let Some(shell) = matches.get_one::<Shell>("shell") else {
        return Exit::Usage;
    };
    // The generator panics if a write fails, as it does on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(*shell, &mut command(), "yunbase", &mut script);
    yunbase_cli::output::line(String::from_utf8_lossy(&script).trim_end());
    Exit::Ok
}

/// Runs the command line of this process.
pub fn run() -> Exit {
    let matches = match command_in(Language::current()).try_get_matches() {
        Ok(matches) => matches,
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() { Exit::Usage } else { Exit::Ok };
        }
    };
    if let Some(("completion", matches)) = matches.subcommand() {
        return print_completion(matches);
    }
    if let Some((_, matches)) = matches.subcommand()
        && let Err(error) = connect::load_ca_file(matches)
    {
        return conclude(Err(error));
    }
    yunbase_cli::permission::prepare(&matches);
    if let Some(exit) = server::run(&matches).or_else(|| local::run(&matches)) {
        return exit;
    }
    match matches.subcommand() {
        Some(("migrate", matches)) => yunbase_migrate::run_command(matches),
        Some(("mcp", matches)) => yunbase_mcp::run_command(matches),
        Some((name, matches)) => yunbase_project::run(name, matches).unwrap_or_else(|| dispatch::run(name, matches)),
        None => Exit::Usage,
    }
}
