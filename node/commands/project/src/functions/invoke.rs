//! `yunbase fn invoke`: calls a function as an administrator or as an end user.

use clap::Args;
use serde_json::Value;
use yunbase_client::functions::OK;

use super::{Session, entry};
use yunbase_cli::ejson;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{Format, OutputArgs, Printed};
use yunbase_cli::trials;

/// Largest event: what a function may be given, as in CloudBase.
const EVENT_BYTES_MAX: u64 = 6 << 20;

#[derive(Debug, Args)]
#[command(after_help = "Without --as, the call has no end user, so getWXContext() returns no OPENID.")]
pub(super) struct InvokeArgs {
    /// Function name
    name: String,
    /// Event to pass: JSON, `@FILE`, or `-` for standard input
    #[arg(long, short = 'd', default_value = "{}")]
    data: String,
    /// Call this version instead of the live one
    #[arg(long, default_value_t = 0, hide_default_value = true, value_name = "N")]
    number: u64,
    /// Idempotency key: repeated calls with the same id run the function only once
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
    /// Call as this end user: an id, openid, user name or address. This is audited
    #[arg(long = "as", value_name = "USER", conflicts_with_all = ["number", "request_id"])]
    user: Option<String>,
}

impl InvokeArgs {
    pub(super) async fn run(self, session: &Session, output: OutputArgs) -> Result<Printed, CliError> {
        let event = event(&self.data)?;
        let result = match &self.user {
            Some(user) => trials::call_as_user(&session.target, &self.name, event, user).await?,
            None => self.call(session, event).await?,
        };
        Ok(match output.output {
            None | Some(Format::Table) => Printed::Text("result", result),
            Some(_) => Printed::Value(serde_json::from_str(&result).unwrap_or(Value::String(result))),
        })
    }

    async fn call(&self, session: &Session, event: String) -> Result<String, CliError> {
        let request_id = self.request_id.as_deref();
        let called = session.functions.invoke_version(&self.name, self.number, event, request_id).await?;
        let call = called.entry.unwrap_or_default();
        // A successful request to an HTTP function has no log entry.
        if !call.outcome.is_empty() {
            eprintln!("{}", entry::text(&call));
        }
        if !matches!(call.outcome.as_str(), OK | "") {
            let exit = Exit::of_code(&call.outcome);
            return Err(CliError::new(exit, format!("{}: {}", call.outcome, call.message)));
        }
        Ok(String::from_utf8_lossy(&called.result).into_owned())
    }
}

/// Reads the event. It is checked here because a shell's quotes are easily got wrong.
fn event(data: &str) -> Result<String, CliError> {
    let text = match data.strip_prefix('@') {
        Some(path) => read(std::fs::File::open(path), path)?,
        None if data == "-" => read(Ok(std::io::stdin()), "standard input")?,
        None => ejson::with_double_quotes(data).into_owned(),
    };
    match serde_json::from_str::<serde::de::IgnoredAny>(&text) {
        Ok(_) => Ok(text),
        Err(error) => Err(CliError::usage(format!("--data {}", ejson::not_json(&text, &error)))),
    }
}

fn read(source: std::io::Result<impl std::io::Read>, name: &str) -> Result<String, CliError> {
    let read = source.and_then(|source| yunbase_base::text::read(source, EVENT_BYTES_MAX + 1));
    let text = read.map_err(|error| CliError::failed(format!("cannot read {name}: {error}")))?;
    if text.len() as u64 > EVENT_BYTES_MAX {
        let message = format!("{name} is larger than {EVENT_BYTES_MAX} bytes");
        return Err(CliError::new(Exit::Limit, message));
    }
    Ok(text)
}
