//! `yunbase fn dead-letters`: lists, retries and discards the changes that database triggers have failed to handle.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::{Value, json};
use tonic::transport::Channel;
use yunbase_base::functions::limits::BACKGROUND_CALL_TIME;
use yunbase_server_proto::dead_letters_client::DeadLettersClient;
use yunbase_server_proto::{DeadLetter, DiscardDeadLettersRequest, ListDeadLettersRequest, RetryDeadLetterRequest};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::moment::shown;
use crate::output::{ChangeArgs, Format, OutputArgs, Printed, plain, print_warning, would};
use crate::say;

/// Stands for every listed letter. An id always contains `/`.
const ALL: &str = "all";
/// The node's limit for one request.
const IDS_MAX: usize = 100;
/// Above a page of the largest events.
const PAGE_BYTES_MAX: usize = 32 << 20;

/// The arguments of the command.
#[derive(Debug, Args)]
pub struct DeadLetterArgs {
    /// Function name [default: all functions]
    name: Option<String>,
    /// Call the function again with this letter, or with `all` of them, oldest first
    #[arg(long, value_name = "ID", conflicts_with = "discard")]
    retry: Option<String>,
    /// Remove this letter, or `all` of them, without calling the function
    #[arg(long, value_name = "ID")]
    discard: Option<String>,
    /// Confirm `--discard all`
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    change: ChangeArgs,
}

impl DeadLetterArgs {
    /// Runs the command and prints its result.
    pub async fn run(self, target: &Environment, output: OutputArgs) -> Result<(), CliError> {
        let service = Service::of(target, self.retry.is_some()).await?;
        let function = self.name.as_deref().unwrap_or_default();
        let Some(id) = self.retry.as_ref().or(self.discard.as_ref()) else {
            let has_events = output.format() != Format::Table;
            let letters = service.list(function, has_events).await?;
            return output.printed(Printed::Rows(letters.iter().map(row).collect()));
        };
        let mut letters = service.list(function, false).await?;
        letters.retain(|letter| id == ALL || letter.id == *id);
        if letters.is_empty() && id != ALL {
            let message = say!(
                "no dead letter has the id {id}; see `yunbase fn dead-letters -o json`",
                "没有 ID 为 {id} 的死信；请查看 `yunbase fn dead-letters -o json`"
            );
            return Err(CliError::new(Exit::NotFound, message));
        }
        let (count, place) = (letters.len(), target.describe());
        if self.change.dry_run {
            let verb = if self.retry.is_some() { "retry" } else { "discard" };
            return output.printed(would(format!("{verb} dead letters ({count})")));
        }
        if self.retry.is_some() {
            let retried = service.retry(&letters).await?;
            let left = count - retried;
            output.value(&json!({ "retried": retried, "left": left }))?;
            return match left {
                0 => Ok(()),
                _ => Err(CliError::failed(say!(
                    "{left} of {count} dead letters remain",
                    "{count} 条死信中还有 {left} 条未处理"
                ))),
            };
        }
        if id == ALL && count > 0 && !self.yes {
            let message = say!(
                "this would discard dead letters ({count}) in {place}; add --yes to confirm",
                "这将丢弃{place}中的 {count} 条死信；请加上 --yes 确认"
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        output.value(&json!({ "discarded": service.discard(&letters).await? }))
    }
}

struct Service {
    connection: Connection,
    env: String,
}

impl Service {
    async fn of(target: &Environment, calls_functions: bool) -> Result<Self, CliError> {
        let credentials = target.cluster.require_credentials()?;
        let timeout = match calls_functions {
            true => target.deadline().max(BACKGROUND_CALL_TIME),
            false => target.deadline(),
        };
        Ok(Self {
            connection: Connection::to(target.endpoints(), timeout, Some(credentials)).await?,
            env: target.env.clone(),
        })
    }

    fn client(&self) -> DeadLettersClient<Channel> {
        DeadLettersClient::new(self.connection.channel()).max_decoding_message_size(PAGE_BYTES_MAX)
    }

    async fn list(&self, function: &str, with_events: bool) -> Result<Vec<DeadLetter>, CliError> {
        let (mut letters, mut after) = (Vec::new(), String::new());
        loop {
            let request =
                ListDeadLettersRequest { env: self.env.clone(), function: function.to_owned(), after, limit: 0 };
            let request = self.connection.signed("DeadLetters/ListDeadLetters", request)?;
            let page = self.client().list_dead_letters(request).await;
            let page = page?.into_inner();
            for mut letter in page.letters {
                if !with_events {
                    letter.event = String::new();
                }
                letters.push(letter);
            }
            if page.next.is_empty() {
                return Ok(letters);
            }
            after = page.next;
        }
    }

    /// Returns how many letters are gone. After one remains, so do the later ones of its document, to keep their order.
    async fn retry(&self, letters: &[DeadLetter]) -> Result<usize, CliError> {
        let (mut retried, mut stuck) = (0, BTreeSet::new());
        for letter in letters {
            let document = (&letter.function, &letter.trigger, &letter.document_id);
            let reason = if !letter.retryable {
                say!(
                    "it has no complete event; check the data, and then discard it",
                    "它没有完整的事件；请核对数据后将其丢弃"
                )
            } else if stuck.contains(&document) {
                say!("an earlier change of its document is still a dead letter", "同一条记录更早的变更仍是死信")
            } else {
                let (env, id) = (self.env.clone(), letter.id.clone());
                let request = RetryDeadLetterRequest { env, id };
                let request = self.connection.signed("DeadLetters/RetryDeadLetter", request)?;
                self.client().retry_dead_letter(request).await?.into_inner().error
            };
            if reason.is_empty() {
                retried += 1;
            } else {
                stuck.insert(document);
                print_warning(format_args!("{}: {}", letter.id, plain(&reason)));
            }
        }
        Ok(retried)
    }

    async fn discard(&self, letters: &[DeadLetter]) -> Result<u32, CliError> {
        let mut discarded = 0;
        for batch in letters.chunks(IDS_MAX) {
            let request = DiscardDeadLettersRequest {
                env: self.env.clone(),
                ids: batch.iter().map(|letter| letter.id.clone()).collect(),
            };
            let request = self.connection.signed("DeadLetters/DiscardDeadLetters", request)?;
            discarded += self.client().discard_dead_letters(request).await?.into_inner().discarded;
        }
        Ok(discarded)
    }
}

fn row(letter: &DeadLetter) -> Value {
    let parsed = |text: &str| serde_json::from_str::<Value>(text).ok();
    let mut row = json!({
        "id": letter.id, "function": letter.function, "collection": letter.collection, "operation": letter.operation,
        "document": parsed(&letter.document_id), "created": shown(letter.created_at_ms), "attempts": letter.attempts,
        "retryable": letter.retryable, "error": letter.error,
    });
    if let Some(event) = parsed(&letter.event) {
        row["event"] = event;
    }
    row
}
