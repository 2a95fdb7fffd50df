//! `yunbase db index create --wait`: polls until an index is built, and shows activity on a terminal.
//!
//! The build runs in the cluster independently of this command, so interrupting the wait loses nothing.

use std::io::IsTerminal;
use std::time::Duration;

use bson::Document;
use indicatif::{ProgressBar, ProgressStyle};
use yunbase_client::Collection;

use crate::duplicates::UniqueKey;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::say;

/// Pause before the first question: an index over a small collection is built at once.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// Pauses double up to this: a long build is not asked after more often.
const PAUSE_MAX: Duration = Duration::from_secs(1);
const SPINNER_TICK: Duration = Duration::from_millis(100);

/// Returns once index `name` of `collection` serves queries; fails when its build has failed or it is gone.
pub async fn built(collection: &Collection<Document>, name: &str) -> Result<(), CliError> {
    let spinner = std::io::stderr().is_terminal().then(|| spinner(name));
    let outcome = wait(collection, name).await;
    if let Some(spinner) = spinner {
        spinner.finish_and_clear();
    }
    outcome
}

async fn wait(collection: &Collection<Document>, name: &str) -> Result<(), CliError> {
    let mut pause = PAUSE_MIN;
    loop {
        let indexes = collection.list_indexes().await?;
        let index =
            indexes.iter().find(|index| index.get_str("name").is_ok_and(|known| known == name)).ok_or_else(|| {
                let message = say!("index {name} was dropped while it was being built", "索引 {name} 在构建期间被删除");
                CliError::new(Exit::NotFound, message)
            })?;
        match index.get_str("state") {
            Ok("ready") => return Ok(()),
            Ok("building") => {}
            Ok("failed") => return Err(Box::pin(failed(collection, name, index)).await),
            other => {
                return Err(CliError::failed(format!(
                    "index {name} has state {other:?}, which this version does not recognize"
                )));
            }
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// A failed build stays until it is dropped. Its reason begins with a code, as every refusal does.
async fn failed(collection: &Collection<Document>, name: &str, index: &Document) -> CliError {
    let reason = index.get_str("error").unwrap_or("no reason given");
    let code = reason.split(':').next().unwrap_or_default();
    let mut reason = reason.to_owned();
    if let Some(key) = UniqueKey::of(index)
        && let Some(duplicate) = key.duplicate(collection).await
    {
        reason = format!("{reason}; {duplicate}");
    }
    let message = say!(
        "index {name} could not be built: {reason}; drop it with `db index drop`",
        "索引 {name} 构建失败：{reason}；请用 `db index drop` 删除它"
    );
    CliError::new(Exit::of_code(code), message)
}

fn spinner(name: &str) -> ProgressBar {
    let style =
        ProgressStyle::with_template("{spinner} {msg} {elapsed}").unwrap_or_else(|_| ProgressStyle::default_spinner());
    let spinner =
        ProgressBar::new_spinner().with_style(style).with_message(say!("building index {name}", "正在构建索引 {name}"));
    spinner.enable_steady_tick(SPINNER_TICK);
    spinner
}
