//! `yunbase operator`: manages the accounts that administer the cluster or develop on it.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::roles::{self, LAST_OWNER};
use yunbase_client::proto::{
    AddOperatorRequest, ListOperatorSessionsRequest, ListOperatorsRequest, Operator, RemoveOperatorRequest,
    RevokeOperatorSessionsRequest, Role, SetOperatorPasswordRequest, SetOperatorRolesRequest,
};

use super::login::{shown_roles, shown_time};
use crate::connection::Connection;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::output::{ChangeArgs, OutputArgs, Printed, would};
use crate::target::TargetArgs;
use crate::users::secret;

/// Manage operators, the accounts of cluster administrators and developers.
#[derive(Debug, Args)]
pub struct OperatorCommand {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Add an operator
    Add {
        /// Operator name
        name: String,
        /// owner, developer or viewer, optionally for one environment as in `developer@shop`; may be repeated. Or `editor`, which allows only forms
        #[arg(long = "role", required = true, value_name = "ROLE[@ENV]", value_parser = parse_role)]
        roles: Vec<Role>,
        /// File whose first line is the password, `-` for standard input; if omitted, a password is generated and printed
        #[arg(long)]
        password_file: Option<PathBuf>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List operators and their roles
    List,
    /// Replace the roles of an operator
    Role {
        /// Operator name
        name: String,
        /// New roles, in the same form as for `add`
        #[arg(long = "role", required = true, value_name = "ROLE[@ENV]", value_parser = parse_role)]
        roles: Vec<Role>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Set the password of an operator and end all its sessions
    Password {
        /// Operator name
        name: String,
        /// File whose first line is the new password, `-` for standard input; if omitted, a password is generated and printed
        #[arg(long)]
        password_file: Option<PathBuf>,
        /// File whose first line is the current password; required to change your own password
        #[arg(long)]
        present_password_file: Option<PathBuf>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Remove an operator and end all its sessions; the last owner cannot be removed
    Remove {
        /// Operator name
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List or end the sessions of an operator
    Sessions {
        /// Operator name
        name: String,
        /// End this session
        #[arg(long, value_name = "SESSION", conflicts_with = "end_all")]
        end: Option<String>,
        /// End all sessions
        #[arg(long)]
        end_all: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Let operators sign in to the console by scanning a code with WeChat
    #[command(subcommand)]
    Wechat(super::wechat::Verb),
}

fn parse_role(text: &str) -> Result<Role, String> {
    let (role, env) = text.split_once('@').unwrap_or((text, ""));
    if roles::Role::of(role).is_none() && text != "editor" {
        return Err(
            "role must be owner, developer or viewer, optionally for one environment as in `developer@shop`; or editor, without an environment"
                .to_owned(),
        );
    }
    Ok(Role { role: role.to_owned(), env: env.to_owned() })
}

impl OperatorCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let mut connection = Connection::of(&self.target.resolve()?).await?;
        self.output.printed(carry_out(self.verb, &mut connection).await?)
    }
}

async fn carry_out(verb: Verb, connection: &mut Connection) -> Result<Printed, CliError> {
    match verb {
        Verb::Wechat(verb) => verb.run(connection).await,
        Verb::List => {
            let operators = operators(connection).await?;
            Ok(Printed::Rows(operators.iter().map(row).collect()))
        }
        Verb::Add { name, roles, password_file, change } => {
            if change.dry_run {
                let known = operators(connection).await?;
                if known.iter().any(|known| known.name == name.to_lowercase()) {
                    let message = format!("operator {name} already exists");
                    return Err(CliError::new(Exit::Conflict, message));
                }
                let roles = shown_roles(&roles);
                return Ok(would(format!("add operator {name} as {roles}")));
            }
            let (password, made_up) = secret::password(password_file.as_deref())?;
            let request = AddOperatorRequest { name, password: password.clone(), roles };
            let added = connection.add_operator(request).await?.operator;
            let mut printed = row(&added.unwrap_or_default());
            if made_up {
                printed["password"] = password.into();
            }
            Ok(Printed::Value(printed))
        }
        Verb::Role { name, roles, change } => {
            if change.dry_run {
                let stays_owner = roles.iter().any(|role| role.role == "owner");
                let before = known(connection, &name, !stays_owner).await?;
                let (before, after) = (shown_roles(&before.roles), shown_roles(&roles));
                return Ok(would(format!("change the roles of operator {name} from {before} to {after}")));
            }
            let request = SetOperatorRolesRequest { name, roles };
            let changed = connection.set_operator_roles(request).await?.operator;
            Ok(Printed::Value(row(&changed.unwrap_or_default())))
        }
        Verb::Password { name, password_file, present_password_file, change } => {
            if change.dry_run {
                return Ok(would(format!("set the password of operator {name} and end all its sessions")));
            }
            let present = present_password_file.as_deref().map(secret::read_password);
            let (password, made_up) = secret::password(password_file.as_deref())?;
            let request = SetOperatorPasswordRequest {
                name: name.clone(),
                password: password.clone(),
                present_password: present.transpose()?.unwrap_or_default(),
            };
            connection.set_operator_password(request).await?;
            let mut printed = json!({ "operator": name });
            if made_up {
                printed["password"] = password.into();
            }
            Ok(Printed::Value(printed))
        }
        Verb::Remove { name, change } => {
            if change.dry_run {
                known(connection, &name, true).await?;
                return Ok(would(format!("remove operator {name}")));
            }
            let request = RemoveOperatorRequest { name: name.clone() };
            connection.remove_operator(request).await?;
            Ok(Printed::Value(json!({ "removed": name })))
        }
        Verb::Sessions { name, end, end_all, change } => sessions(connection, name, end, end_all, change.dry_run).await,
    }
}

async fn sessions(
    connection: &mut Connection,
    name: String,
    end: Option<String>,
    end_all: bool,
    dry_run: bool,
) -> Result<Printed, CliError> {
    let request = ListOperatorSessionsRequest { name: name.clone() };
    let sessions = connection.list_operator_sessions(request).await?.sessions;
    if end.is_none() && !end_all {
        let rows = sessions.into_iter().map(|session| {
            json!({
                "session": session.id, "from": session.from,
                "begun": shown_time(session.created_at_ms),
                "used": shown_time(session.refreshed_at_ms),
                "ends": shown_time(session.expires_at_ms),
            })
        });
        return Ok(Printed::Rows(rows.collect()));
    }
    if let Some(id) = &end
        && !sessions.iter().any(|session| session.id == *id)
    {
        let message = format!("operator {name} has no session {id}");
        return Err(CliError::new(Exit::NotFound, message));
    }
    if dry_run {
        let count = if end.is_some() { 1 } else { sessions.len() };
        return Ok(would(format!("end {count} sessions of operator {name}")));
    }
    let request = RevokeOperatorSessionsRequest { name, session: end.unwrap_or_default() };
    let revoked = connection.revoke_operator_sessions(request).await?.revoked;
    Ok(Printed::Value(json!({ "revoked": revoked })))
}

async fn operators(connection: &mut Connection) -> Result<Vec<Operator>, CliError> {
    let listed = connection.list_operators(ListOperatorsRequest {});
    Ok(listed.await?.operators)
}

/// An operator as it is, refused as the cluster would when it is the last owner and would cease to be one.
async fn known(connection: &mut Connection, name: &str, ceases: bool) -> Result<Operator, CliError> {
    let all = operators(connection).await?;
    let is_owner = |operator: &Operator| operator.roles.iter().any(|role| role.role == "owner");
    let owners = all.iter().filter(|operator| is_owner(operator)).count();
    let found = all
        .into_iter()
        .find(|operator| operator.name == name.to_lowercase())
        .ok_or_else(|| CliError::new(Exit::NotFound, format!("operator {name} does not exist")))?;
    if ceases && is_owner(&found) && owners == 1 {
        let message = format!("{LAST_OWNER}; make another operator an owner first");
        return Err(CliError::new(Exit::Unsafe, message));
    }
    Ok(found)
}

fn row(operator: &Operator) -> Value {
    json!({
        "operator": operator.name,
        "roles": shown_roles(&operator.roles),
        "since": shown_time(operator.created_at_ms),
    })
}

/// Parses and carries out a command line, for tests.
#[cfg(test)]
pub(super) async fn run_words(connection: &mut Connection, words: &[&str]) -> Result<Printed, CliError> {
    use clap::Parser as _;
    #[derive(clap::Parser)]
    struct Cli {
        #[command(flatten)]
        operator: OperatorCommand,
    }
    let parsed = Cli::try_parse_from(["operator"].iter().chain(words));
    let command = parsed.map_err(|error| CliError::usage(error.to_string()))?;
    carry_out(command.operator.verb, connection).await
}
