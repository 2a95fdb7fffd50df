//! `yunbase db run` and `yunbase fn invoke --as`: a statement in the SDKs' language, and calls as an end user.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::{Value, json};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_server_proto::trials_client::TrialsClient;
use yunbase_server_proto::{CallAsUserRequest, RunScriptRequest};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{OutputArgs, Printed, plain, print_note};
use crate::trace;
use crate::triggers::{self, Triggers};

/// Above the largest result of a query or a function.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Above the server's limit, so that a longer script is refused instead of cut.
const SCRIPT_BYTES_MAX: u64 = 2 << 20;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// One statement, such as `db.collection("todos").where({done: false}).get()`, or `-` for standard input
    script: String,
    /// Run under the access rules of this end user: an id, openid, user name or address. This is audited
    #[arg(long = "as", value_name = "USER", value_parser = NonEmptyStringValueParser::new())]
    user: Option<String>,
    /// Confirm a change that touches more than one document
    #[arg(long)]
    yes: bool,
    /// Whether the collection's change triggers run; required if an update by `where` would run one
    #[arg(long, value_enum, conflicts_with = "user")]
    triggers: Option<Triggers>,
}

impl RunArgs {
    pub(crate) async fn run(self, target: &Environment, output: OutputArgs, dry_run: bool) -> Result<(), CliError> {
        let mut script = self.script;
        if script == "-" {
            let read = yunbase_base::text::read(std::io::stdin(), SCRIPT_BYTES_MAX);
            script = read.map_err(|error| CliError::failed(format!("cannot read standard input: {error}")))?;
        }
        let connection = Connection::of(&target.cluster).await?;
        let send = async |dry_run| {
            let message = RunScriptRequest {
                env: target.env.clone(),
                script: script.clone(),
                user: self.user.clone().unwrap_or_default(),
                dry_run,
                triggers: self.triggers.map(Triggers::name).unwrap_or_default().to_owned(),
            };
            let request = connection.signed("Trials/RunScript", message)?;
            let response = client(&connection).run_script(request).await?.into_inner();
            match response.code.is_empty() {
                true => Ok(response),
                false => Err(failed(&response.code, &response.message, &response.request_id)),
            }
        };
        let skips = self.triggers == Some(Triggers::Skip);
        let counts_first = !self.yes || skips;
        let mut response = send(dry_run || counts_first).await?;
        if dry_run {
            triggers::explain(&response.triggers, self.triggers.is_none());
        } else if response.is_change && counts_first {
            if !self.yes && response.matched > 1 && response.action != "add" {
                let message =
                    format!("the statement touches up to {} documents; add --yes to run it", response.matched);
                return Err(CliError::new(Exit::Unsafe, message));
            }
            if skips {
                // It fails where the cluster cannot skip them.
                triggers::check(target, (&response.collection, true), self.triggers).await?;
            }
            response = send(false).await?;
        }
        let parsed = |texts: &[String]| -> Vec<Value> {
            let parse = |text: &String| serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into());
            texts.iter().map(parse).collect()
        };
        output.printed(match response.action.as_str() {
            "count" => Printed::Value(json!({ "count": response.matched })),
            _ if !response.is_change => {
                if response.matched > response.documents.len() as u64 {
                    let (matched, returned) = (response.matched, response.documents.len());
                    print_note(format_args!("{matched} documents match, and the result has {returned} of them"));
                }
                Printed::Rows(parsed(&response.documents))
            }
            action if dry_run => Printed::Value(json!({ "would": action, "documents_at_most": response.matched })),
            _ => Printed::Value(
                json!({ "matched": response.matched, "changed": response.changed, "ids": parsed(&response.ids) }),
            ),
        })
    }
}

/// Calls a function as an end user, prints its trace to standard error, and returns its result.
pub async fn call_as_user(target: &Environment, function: &str, event: String, user: &str) -> Result<String, CliError> {
    let timeout = target.deadline() + Duration::from_secs(TIMEOUT_S_MAX.into());
    let connection = Connection::to(target.endpoints(), timeout, Some(target.cluster.require_credentials()?)).await?;
    let message =
        CallAsUserRequest { env: target.env.clone(), function: function.to_owned(), event, user: user.to_owned() };
    let request = connection.signed("Trials/CallAsUser", message)?;
    let response = client(&connection).call_as_user(request).await?.into_inner();
    match trace::fetch(target, &response.request_id).await {
        Ok(trace) if trace.spans.is_empty() => {}
        Ok(trace) => eprintln!("{}", trace::text(&trace, &target.env)),
        Err(error) => print_note(format_args!("cannot show the trace: {}", error.message)),
    }
    match response.code.is_empty() {
        true => Ok(response.result),
        false => Err(failed(&response.code, &response.message, &response.request_id)),
    }
}

fn client(connection: &Connection) -> TrialsClient<tonic::transport::Channel> {
    TrialsClient::new(connection.channel()).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

fn failed(code: &str, message: &str, request_id: &str) -> CliError {
    let error = CliError::new(Exit::of_code(code), format!("{code}: {} (request {request_id})", plain(message)));
    CliError { code: ErrorCode::parse(code), ..error }
}
