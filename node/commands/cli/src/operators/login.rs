//! `yunbase login`, `logout` and `whoami`, and token retrieval for other commands.

use std::path::PathBuf;
use std::sync::Once;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use serde_json::json;
use tokio::runtime::{Handle, RuntimeFlavor};
use yunbase_client::auth::Credentials;
use yunbase_client::proto::{
    RefreshRequest, Role, SignInRequest, SignInResponse, SignOutRequest, WhoAmIRequest, WhoAmIResponse,
};

use super::credentials::{CredentialsFile, Login};
use crate::connection::Connection;
use crate::dev_layout::{DevJson, Layout};
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::output::{OutputArgs, Printed, print_note, print_warning};
use crate::target::{Target, TargetArgs};
use crate::users::{secret, time};

/// The operator that `yunbase dev` makes.
const DEFAULT_OPERATOR: &str = "root";
/// A token that ends within this is exchanged before it is used.
const RENEW_BEFORE_MS: i64 = 60_000;

/// Sign in as an operator; later commands for this target run as that operator.
#[derive(Debug, Args)]
pub struct LoginCommand {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Operator name [default: --operator, otherwise root]
    #[arg(long)]
    username: Option<String>,
    /// File whose first line is the password, `-` for standard input [default: YUNBASE_OPERATOR_PASSWORD, otherwise the password in dev.json]
    #[arg(long)]
    password_file: Option<PathBuf>,
}

/// Sign out: end the session in the cluster and delete the local credentials.
#[derive(Debug, Args)]
pub struct LogoutCommand {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Show the identity that commands for this target run as.
#[derive(Debug, Args)]
pub struct WhoAmICommand {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl LoginCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let file = CredentialsFile::of_user()?;
        let target = self.target.resolve_with(None)?;
        let name = self.username.as_deref();
        let name = name.or(self.target.operator.as_deref());
        let name = name.unwrap_or(DEFAULT_OPERATOR);
        let password = match &self.password_file {
            Some(path) => secret::read_password(path)?,
            None => self.known_password(name)?,
        };
        let printed = login(&file, &target, name, password).await?;
        self.output.printed(printed)
    }

    fn known_password(&self, name: &str) -> Result<String, CliError> {
        if let Ok(password) = std::env::var("YUNBASE_OPERATOR_PASSWORD") {
            return Ok(password);
        }
        let folder = self.target.folder();
        let dev = folder
            .and_then(|folder| Layout::new(&folder).ok())
            .and_then(|layout| DevJson::read(&layout).ok().flatten())
            .map(|dev| dev.operator)
            .filter(|operator| operator.username == name);
        dev.map(|operator| operator.password).ok_or_else(|| {
            CliError::usage(format!("provide the password of {name} with --password-file or YUNBASE_OPERATOR_PASSWORD"))
        })
    }
}

/// Signs in and keeps what that gives.
pub(super) async fn login(
    file: &CredentialsFile,
    target: &Target,
    name: &str,
    password: String,
) -> Result<Printed, CliError> {
    let mut connection = Connection::to(&target.endpoints, target.deadline, None).await?;
    let request = SignInRequest { name: name.to_owned(), password };
    let answer = connection.sign_in(request).await?;
    let printed = json!({ "operator": answer.name, "roles": shown_roles(&answer.roles) });
    file.put(kept(&target.endpoints, answer))?;
    Ok(Printed::Value(printed))
}

fn kept(endpoints: &[String], answer: SignInResponse) -> Login {
    Login {
        endpoints: endpoints.to_vec(),
        operator: answer.name,
        access_token: answer.access_token,
        access_until_ms: answer.access_until_ms,
        refresh_token: answer.refresh_token,
        is_fallback: false,
    }
}

impl LogoutCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let file = CredentialsFile::of_user()?;
        let target = self.target.resolve_with(None)?;
        let printed = logout(&file, &target, self.target.operator.as_deref()).await?;
        // Scripts may rely on returning to the earlier operator, so only a person is asked.
        while let Some(next) = file.find(&target.endpoints, None)?
            && next.is_fallback
            && confirms_logout(&next.operator)
        {
            logout(&file, &target, Some(&next.operator)).await?;
        }
        match file.find(&target.endpoints, None)? {
            Some(next) => warn_of_fallback(&next.operator),
            None if target.credentials.is_some() => {
                print_note("commands now use the key in dev.json");
            }
            None => {}
        }
        self.output.printed(printed)
    }
}

fn confirms_logout(operator: &str) -> bool {
    let english = format!("Commands would now run as `{operator}`. Sign `{operator}` out too?");
    let chinese = format!("之后的命令将以 `{operator}` 的身份运行。是否同时退出 `{operator}`？");
    crate::terminal::confirm(&english, &chinese, true) == Some(true)
}

/// Warns once, although a command may resolve its target several times.
fn warn_of_fallback(operator: &str) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        print_warning(format!(
            "commands run as `{operator}`, who is still signed in; run `yunbase logout` again to end that session, or choose an operator with `yunbase login` or --operator"
        ));
    });
}

/// Ends a sign-in and forgets it, also when the cluster has done so long ago.
pub(super) async fn logout(
    file: &CredentialsFile,
    target: &Target,
    operator: Option<&str>,
) -> Result<Printed, CliError> {
    let Some(login) = file.find(&target.endpoints, operator)? else {
        let message = format!("no operator is signed in at {}", target.endpoints.join(", "));
        return Err(CliError::new(Exit::NotFound, message));
    };
    let ended = async {
        let login = renewed(file, login.clone(), target).await?;
        let token = Some(Credentials::ApiKey(login.access_token));
        let mut connection = Connection::to(&target.endpoints, target.deadline, token).await?;
        connection.sign_out(SignOutRequest {}).await.map(drop)
    };
    match ended.await {
        Err(error) if error.exit != Exit::Auth => return Err(error),
        _ => file.forget(&target.endpoints, Some(&login.operator))?,
    }
    Ok(Printed::Value(json!({ "signed_out": login.operator })))
}

impl WhoAmICommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let mut connection = Connection::of(&self.target.resolve()?).await?;
        self.output.printed(whoami(&mut connection).await?)
    }
}

/// Asks the cluster who the caller is.
pub(super) async fn whoami(connection: &mut Connection) -> Result<Printed, CliError> {
    let WhoAmIResponse { operator, secret_id, roles, env, session, read_only } =
        connection.who_am_i(WhoAmIRequest {}).await?;
    Ok(Printed::Value(if operator.is_empty() {
        let env = Some(env).filter(|env| !env.is_empty());
        json!({ "secret_id": secret_id, "environment": env, "read_only": read_only })
    } else {
        json!({ "operator": operator, "roles": shown_roles(&roles), "session": session })
    }))
}

/// Roles in words, such as `developer@shop, viewer`.
pub(super) fn shown_roles(roles: &[Role]) -> String {
    let shown = |role: &Role| match role.env.as_str() {
        "" => role.role.clone(),
        env => format!("{}@{env}", role.role),
    };
    roles.iter().map(shown).collect::<Vec<_>>().join(", ")
}

/// The token of an operator who has signed in at this target, fresh enough to be used.
pub(crate) fn stored(target: &Target, operator: Option<&str>) -> Result<Option<Credentials>, CliError> {
    let file = match CredentialsFile::of_user() {
        Ok(file) => file,
        // A user without a location for the credentials file has no sessions.
        Err(_) if operator.is_none() => return Ok(None),
        Err(error) => return Err(error),
    };
    let Some(login) = file.find(&target.endpoints, operator)? else {
        return match operator {
            None => Ok(None),
            Some(operator) => Err(CliError::new(
                Exit::Auth,
                format!(
                    "{operator} is not signed in at {}; run `yunbase login --operator {operator}`",
                    target.endpoints.join(", ")
                ),
            )),
        };
    };
    if login.is_fallback && operator.is_none() {
        warn_of_fallback(&login.operator);
    }
    if !is_stale(&login) {
        return Ok(Some(Credentials::ApiKey(login.access_token)));
    }
    // Commands resolve their target before they do anything else, on a runtime with several threads.
    let renewing = match Handle::try_current() {
        Ok(handle) if handle.runtime_flavor() == RuntimeFlavor::MultiThread => {
            let renewing = tokio::task::block_in_place(|| handle.block_on(renewed(&file, login.clone(), target)));
            // Without a majority nothing is refreshed, but the old token still shows the cluster's status.
            renewing.or_else(|error| if error.exit == Exit::Auth { Err(error) } else { Ok(login) })
        }
        _ => Ok(login),
    };
    Ok(Some(Credentials::ApiKey(renewing?.access_token)))
}

/// The operator who has signed in last at this target.
pub(crate) fn last_operator(target: &Target) -> Option<String> {
    let file = CredentialsFile::of_user().ok()?;
    Some(file.find(&target.endpoints, None).ok()??.operator)
}

fn is_stale(login: &Login) -> bool {
    let now_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |elapsed| i64::try_from(elapsed.as_millis()).unwrap_or(0));
    login.access_until_ms - now_ms < RENEW_BEFORE_MS
}

/// The same sign-in with tokens that are good for a while.
pub(super) async fn renewed(file: &CredentialsFile, login: Login, target: &Target) -> Result<Login, CliError> {
    if !is_stale(&login) {
        return Ok(login);
    }
    let mut connection = Connection::to(&target.endpoints, target.deadline, None).await?;
    let request = RefreshRequest { refresh_token: login.refresh_token.clone() };
    let answer = connection.refresh(request).await.map_err(|mut error| {
        if error.exit == Exit::Auth {
            error.message = format!(
                "the session of {} has ended; run `yunbase login` again, or `yunbase logout` to continue without it",
                login.operator
            );
        }
        error
    })?;
    let fresh = kept(&login.endpoints, answer);
    file.renew(&login, fresh.clone())?;
    Ok(fresh)
}

/// A time as people read it; nothing for none.
pub(super) fn shown_time(ms: i64) -> String {
    if ms == 0 { String::new() } else { time(ms) }
}
