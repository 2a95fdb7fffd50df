//! Runs the client commands. Their futures are boxed here, so that they are compiled with them and not by the caller.

use clap::ArgMatches;
use futures::future::LocalBoxFuture;

use crate::exit::Exit;
use crate::output::print_error;
use crate::{alert, backup, cluster, db, doctor, env, key, operators, policy, rules, status, storage, users};

/// Runs the client command `name`.
pub fn run(name: &str, matches: &ArgMatches) -> Exit {
    match name {
        "db" => parsed(matches, db::DbCommand::run),
        "storage" => parsed(matches, storage::StorageCommand::run),
        "user" => parsed(matches, users::UserCommand::run),
        "auth" => parsed(matches, users::AuthCommand::run),
        "wechat" => parsed(matches, users::WechatCommand::run),
        "rules" => parsed(matches, rules::RulesCommand::run),
        "status" => parsed(matches, status::StatusCommand::run),
        "trace" => parsed(matches, crate::trace::TraceCommand::run),
        "form" => parsed(matches, crate::form::FormCommand::run),
        "doctor" => parsed(matches, doctor::DoctorCommand::run),
        "alert" => parsed(matches, alert::AlertCommand::run),
        "service" => parsed(matches, crate::upstreams::ServiceCommand::run),
        "ai" => parsed(matches, crate::upstreams::AiCommand::run),
        "policy" => parsed(matches, policy::PolicyCommand::run),
        "backup" => parsed(matches, backup::BackupCommand::run),
        "cluster" => parsed(matches, cluster::ClusterCommand::run),
        "cert" => parsed(matches, crate::cert::CertCommand::run),
        "env" => parsed(matches, env::EnvCommand::run),
        "key" => parsed(matches, key::KeyCommand::run),
        "login" => parsed(matches, operators::LoginCommand::run),
        "logout" => parsed(matches, operators::LogoutCommand::run),
        "whoami" => parsed(matches, operators::WhoAmICommand::run),
        "operator" => parsed(matches, operators::OperatorCommand::run),
        "audit" => parsed(matches, operators::AuditCommand::run),
        _ => Exit::Usage,
    }
}

/// Parses the arguments of a command and runs it to its end.
pub fn parsed<C, F>(matches: &ArgMatches, run: fn(C) -> F) -> Exit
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
pub(crate) fn in_runtime(command: LocalBoxFuture<'static, Exit>) -> Exit {
    match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(command),
        Err(error) => {
            print_error(format_args!("cannot start the runtime: {error}"));
            Exit::Failed
        }
    }
}
