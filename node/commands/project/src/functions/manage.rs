//! Commands that change a function without new code: `rollback`, `delete`, `config`.

use clap::Args;
use serde_json::json;
use yunbase_base::text;
use yunbase_client::functions::{FunctionInfo, Settings};

use super::Session;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{ChangeArgs, OutputArgs, Printed, print_note, would};
use yunbase_cli::rollback::{Plan, report};

/// Largest secret: all variables and secrets of a function together may have so much.
const SECRET_BYTES_MAX: u64 = 64 << 10;

#[derive(Debug, Args)]
pub(super) struct RollbackArgs {
    /// Function name
    name: String,
    /// Version to restore [default: the one that the live version replaced]
    #[arg(long, value_name = "N")]
    to: Option<u64>,
    #[command(flatten)]
    change: ChangeArgs,
}

impl RollbackArgs {
    pub(super) async fn run(self, session: &Session, output: OutputArgs) -> Result<Printed, CliError> {
        let Self { name, to, change } = self;
        let plan = Plan::of(&session.target, Some(&name), to).await;
        if change.dry_run {
            let plan = plan?;
            let (live, number) = plan.versions();
            let what = format!("make version {number} of `{name}` live instead of version {live}");
            return Ok(report(Ok(plan), would(what), output));
        }
        let planned = plan.as_ref().ok().map(|plan| plan.versions().1);
        let function = session.functions.rollback(&name, planned.or(to)).await?;
        let number = function.version.map(|version| version.number);
        let result = Printed::Value(json!({ "function": name, "version": number }));
        Ok(report(plan, result, output))
    }
}

#[derive(Debug, Args)]
pub(super) struct DeleteArgs {
    /// Function name
    name: String,
    /// Confirm the deletion
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    change: ChangeArgs,
}

impl DeleteArgs {
    pub(super) async fn run(self, session: &Session) -> Result<Printed, CliError> {
        let name = &self.name;
        if self.change.dry_run || !self.yes {
            let detail = session.functions.describe(name).await?;
            let loss = format!(
                "delete function `{name}` with {} versions, its triggers, variables and secrets",
                detail.versions.len()
            );
            if self.change.dry_run {
                return Ok(would(loss));
            }
            let message = format!("this would {loss} from {}; add --yes to confirm", session.target.describe());
            return Err(CliError::new(Exit::Unsafe, message));
        }
        if !session.functions.delete(name).await? {
            return Err(CliError::new(Exit::NotFound, format!("function `{name}` does not exist")));
        }
        Ok(Printed::Value(json!({ "deleted": name })))
    }
}

#[derive(Debug, Args)]
pub(super) struct ConfigArgs {
    /// Function name
    name: String,
    /// Set a variable
    #[arg(long, value_name = "NAME=VALUE")]
    set: Vec<String>,
    /// Set a write-only secret; its value is read from standard input, or from a file with NAME=@FILE
    #[arg(long, value_name = "NAME")]
    secret: Vec<String>,
    /// Remove a variable or secret
    #[arg(long, value_name = "NAME")]
    unset: Vec<String>,
    #[command(flatten)]
    change: ChangeArgs,
}

impl ConfigArgs {
    pub(super) async fn run(self, session: &Session) -> Result<Printed, CliError> {
        let (name, dry_run) = (self.name.clone(), self.change.dry_run);
        let settings = self.settings()?;
        if settings == Settings::default() {
            let detail = session.functions.describe(&name).await?;
            return Ok(shown(&detail.function.unwrap_or_default()));
        }
        if !settings.removed.is_empty() {
            let detail = session.functions.describe(&name).await?;
            let live = detail.function.unwrap_or_default();
            for removed in &settings.removed {
                if !live.variables.contains_key(removed) && !live.secrets.contains(removed) {
                    print_note(format_args!("function `{name}` has no variable or secret `{removed}`"));
                }
            }
        }
        if dry_run {
            return Ok(would(format!("change `{name}`: {}", names(&settings))));
        }
        Ok(shown(&session.functions.configure(&name, settings).await?))
    }

    fn settings(self) -> Result<Settings, CliError> {
        let from_input = self.secret.iter().filter(|secret| !secret.contains('='));
        if from_input.count() > 1 {
            return Err(CliError::usage(
                "only one secret can be read from standard input; specify the others as NAME=@FILE",
            ));
        }
        let variable = |pair: &String| {
            let (name, value) = pair.split_once('=')?;
            Some((name.to_owned(), value.to_owned()))
        };
        let variables: Option<Vec<_>> = self.set.iter().map(variable).collect();
        let variables = variables.ok_or_else(|| CliError::usage("--set requires NAME=VALUE"))?;
        let secrets: Result<Vec<_>, CliError> = self.secret.iter().map(|secret| read_secret(secret)).collect();
        Ok(Settings { variables, secrets: secrets?, removed: self.unset })
    }
}

/// What is set and removed, without values: secrets are among them.
fn names(settings: &Settings) -> String {
    let set = settings.variables.iter().chain(&settings.secrets);
    let set = set.map(|(name, _)| format!("set {name}"));
    let removed = settings.removed.iter().map(|name| format!("remove {name}"));
    set.chain(removed).collect::<Vec<_>>().join(", ")
}

/// Name and value of a secret. A value on the command line would stand in process lists and histories.
fn read_secret(given: &str) -> Result<(String, String), CliError> {
    let (name, read) = match given.split_once('=') {
        None => (given, text::read(std::io::stdin(), SECRET_BYTES_MAX + 1)),
        Some((name, file)) => {
            let path = file.strip_prefix('@');
            let path = path.ok_or_else(|| {
                CliError::usage(format!(
                    "the value of secret `{name}` must come from standard input, or from {name}=@FILE"
                ))
            })?;
            let file = std::fs::File::open(path);
            (name, file.and_then(|file| text::read(file, SECRET_BYTES_MAX + 1)))
        }
    };
    let value = read.map_err(|error| CliError::failed(format!("cannot read secret `{name}`: {error}")))?;
    if value.len() as u64 > SECRET_BYTES_MAX {
        return Err(CliError::new(Exit::Limit, format!("secret `{name}` is larger than {SECRET_BYTES_MAX} bytes")));
    }
    // Editors and `echo` end a text with a line break that nobody means.
    let value = value.strip_suffix('\n').unwrap_or(&value);
    let value = value.strip_suffix('\r').unwrap_or(value);
    if value.is_empty() {
        return Err(CliError::usage(format!("secret `{name}` is empty")));
    }
    yunbase_cli::warn_of_padding(value, name);
    Ok((name.to_owned(), value.to_owned()))
}

fn shown(function: &FunctionInfo) -> Printed {
    let variables: std::collections::BTreeMap<_, _> = function.variables.iter().collect();
    Printed::Value(json!({ "function": function.name, "variables": variables, "secrets": function.secrets }))
}
