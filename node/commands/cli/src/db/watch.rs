//! `yunbase db watch`: prints the change feed of a collection, one JSON object for each change.

use bson::{Document, doc};
use clap::Args;
use futures::TryStreamExt as _;
use yunbase_client::{Change, Client, Position};

use super::FilterArgs;
use crate::ejson::{self, parse_document};
use crate::failure::CliError;
use crate::output::OutputArgs;

#[derive(Debug, Args)]
pub(super) struct WatchArgs {
    #[command(flatten)]
    filter: FilterArgs,
    /// Begin after the `position` of an earlier change [default: now]
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    /// Also print each document as it was before the change
    #[arg(long)]
    with_before: bool,
    /// Exit after this many changes; 0 = never
    #[arg(long, default_value_t = 0)]
    limit: u64,
}

impl WatchArgs {
    pub(super) async fn run(self, client: &Client, output: OutputArgs) -> Result<(), CliError> {
        let FilterArgs { collection, filter } = self.filter;
        let changes = client.collection::<Document>(&collection).changes();
        let changes = changes.filter(parse_document("FILTER", &filter)?).after(self.after.map(Position::from));
        let changes = if self.with_before { changes.with_before() } else { changes };
        let mut feed = changes.open().await?;
        eprintln!("watching {collection} after position {}", feed.position());
        let mut printed = 0_u64;
        while let Some(change) = feed.try_next().await? {
            printed += 1;
            if !output.streamed(&ejson::to_json(describe(change)))? || printed == self.limit {
                break;
            }
        }
        Ok(())
    }
}

fn describe(change: Change<Document>) -> Document {
    let mut described = doc! { "kind": change.kind.as_str(), "id": change.id, "time": change.time };
    for (name, image) in [("document", change.document), ("before", change.before)] {
        if let Some(image) = image {
            described.insert(name, image);
        }
    }
    described.insert("position", change.position.as_str());
    described
}
