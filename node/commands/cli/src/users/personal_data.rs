//! `yunbase user export` and `yunbase user erase`.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use yunbase_base::collections::FILES;
use yunbase_base::state::ERASURES;
use yunbase_server_proto::{EraseUserRequest, ExportUserRequest, UserMentions};

use super::Shared;
use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{Printed, plain, print_note, print_warning};
use crate::storage::download_below;

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    /// User id, username, e-mail address, phone number, openid, unionid or custom id
    user: String,
    /// New or empty directory for `documents.jsonl` and the folder `files`
    #[arg(long, value_name = "DIR", required_unless_present = "dry_run")]
    out: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct EraseArgs {
    /// User id, username, e-mail address, phone number, openid, unionid or custom id
    user: String,
    /// Keep the user's documents in this collection, under an `_openid` that no user has; can be repeated
    #[arg(long, value_name = "COLLECTION")]
    keep: Vec<String>,
    /// Confirm the erasure, which no restore undoes
    #[arg(long)]
    yes: bool,
}

fn unwritable(path: &Path, error: &std::io::Error) -> CliError {
    CliError::failed(format!("cannot write {}: {error}", path.display()))
}

/// Creates the file of documents. An export never mixes with that of another person.
fn create_in(folder: &Path) -> Result<(BufWriter<File>, PathBuf), CliError> {
    if folder.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        let message = format!("{} is not empty; name a new directory", folder.display());
        return Err(CliError::new(Exit::Conflict, message));
    }
    let path = folder.join("documents.jsonl");
    let file = std::fs::create_dir_all(folder).and_then(|()| File::create_new(&path));
    Ok((BufWriter::new(file.map_err(|error| unwritable(&path, &error))?), path))
}

/// Warns of each collection with documents that name the user, and says what becomes of them.
fn warn_of(mentions: &[UserMentions], outcome: &str) {
    for one in mentions {
        let count = match one.is_counted {
            true => one.documents.to_string(),
            false => "if any; the search did not finish".to_owned(),
        };
        let (collection, fields) = (&one.collection, one.fields.join(" or "));
        let filter = one.filter.replace('\'', "\\u0027");
        print_warning(plain(&format!(
            "documents of {collection} that name the user in {fields} {outcome} ({count}); find them with `yunbase db find {collection} '{filter}' --limit 0`"
        )));
    }
}

pub(super) async fn export(
    connection: &mut Connection,
    (target, shared): (&Environment, &Shared),
    args: ExportArgs,
) -> Result<(), CliError> {
    let mut request = ExportUserRequest { env: target.env.clone(), user: args.user, after: bytes::Bytes::new() };
    let mut page = connection.export_user(request.clone()).await?;
    warn_of(&page.mentions, "are not exported");
    let folder = args.out.filter(|_| !shared.dry_run);
    let mut out = folder.as_deref().map(create_in).transpose()?;
    let (mut counts, mut paths) = (Vec::<(String, usize)>::new(), Vec::new());
    loop {
        match counts.last_mut() {
            _ if page.documents.is_empty() => {}
            Some((name, count)) if *name == page.collection => *count += page.documents.len(),
            _ => counts.push((page.collection.clone(), page.documents.len())),
        }
        for document in &page.documents {
            if let Some((file, path)) = &mut out {
                let collection = json!(page.collection);
                writeln!(file, r#"{{"collection":{collection},"document":{document}}}"#)
                    .map_err(|error| unwritable(path, &error))?;
            }
            if page.collection == FILES {
                let manifest: Value = serde_json::from_str(document).unwrap_or_default();
                paths.extend(manifest["_id"].as_str().map(str::to_owned));
            }
        }
        if page.next.is_empty() {
            break;
        }
        request.after = page.next;
        page = connection.export_user(request.clone()).await?;
    }
    if let Some((mut file, path)) = out {
        let synced = file.flush().and_then(|()| file.get_ref().sync_all());
        synced.map_err(|error| unwritable(&path, &error))?;
    }
    if let Some(folder) = folder {
        download_below(target, &paths, &folder.join("files")).await?;
    }
    let rows = counts.into_iter().map(|(name, count)| json!({ "collection": name, "documents": count }));
    shared.output.printed(Printed::Rows(rows.collect()))
}

pub(super) async fn erase(
    connection: &mut Connection,
    (target, shared): (&Environment, &Shared),
    args: EraseArgs,
) -> Result<(), CliError> {
    let dry_run = shared.dry_run || !args.yes;
    let request = EraseUserRequest { env: target.env.clone(), user: args.user, keep: args.keep, dry_run };
    let erased = connection.erase_user(request).await.map_err(|status| {
        if !dry_run
            && matches!(
                status.code(),
                tonic::Code::Unavailable
                    | tonic::Code::DeadlineExceeded
                    | tonic::Code::Cancelled
                    | tonic::Code::Unknown
            )
        {
            print_note("the erasure may be incomplete; run the command again");
        }
        CliError::from(status)
    })?;
    let who = match erased.uid.as_str() {
        "" => "the documents without an account".to_owned(),
        uid => format!("user {uid}"),
    };
    let verb = if dry_run { "would erase" } else { "erased" };
    eprintln!("{verb} {who} (_openid {}) in {}", plain(&erased.owners.join(", ")), target.describe());
    match erased.functions.is_empty() {
        true => print_note(format_args!(
            "documents that name the user in another field than `_openid` stay; a function with a trigger on `{ERASURES}` can remove them"
        )),
        false => print_note(format_args!("these functions receive the erasure: {}", erased.functions.join(", "))),
    }
    warn_of(&erased.mentions, "are not erased");
    if erased.was_disabled {
        print_warning(
            "the account is disabled, and the erasure lifts that ban: its owner can sign in again as a new user, whom `yunbase user disable` bans again",
        );
    }
    for node in &erased.silent_nodes {
        print_warning(format_args!(
            "node {node} did not respond, and keeps the user's traces for up to a day or until it restarts"
        ));
    }
    let rows = erased.collections.iter().map(|one| {
        json!({
            "collection": one.collection,
            "dropped": one.is_dropped,
            "documents": one.documents,
            "action": one.action,
            "reason": one.reason,
        })
    });
    shared.output.printed(Printed::Rows(rows.collect()))?;
    match args.yes || shared.dry_run {
        true => Ok(()),
        false => Err(CliError::new(Exit::Unsafe, "nothing was changed; add --yes to confirm")),
    }
}
