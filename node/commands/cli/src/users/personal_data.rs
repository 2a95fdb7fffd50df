//! `yunbase user export` and `yunbase user erase`.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use yunbase_base::collections::FILES;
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
    /// Also export the documents of this collection that name the user in another field than `_openid`; can be repeated
    #[arg(long, value_name = "COLLECTION")]
    include: Vec<String>,
}

#[derive(Debug, Args)]
pub(super) struct EraseArgs {
    /// User id, username, e-mail address, phone number, openid, unionid or custom id
    user: String,
    /// Keep the documents of this collection, the user's own under an `_openid` that no user has; can be repeated
    #[arg(long, value_name = "COLLECTION")]
    keep: Vec<String>,
    /// Also remove the documents of this collection that name the user in another field than `_openid`; can be repeated
    #[arg(long, value_name = "COLLECTION")]
    remove: Vec<String>,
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

/// Says what becomes of the documents of a collection that name the user, and how to see them.
fn described(mentions: &UserMentions, outcome: &str) -> String {
    let UserMentions { collection, documents, .. } = mentions;
    let count = match mentions.is_counted {
        true => documents.to_string(),
        false => format!("{documents} or more; the search did not finish"),
    };
    let filter = mentions.filter.replace('\'', "\\u0027");
    let examples = match mentions.is_dropped || *documents == 0 {
        true => String::new(),
        false => format!("; see the first with `yunbase db find {collection} '{filter}'`"),
    };
    plain(&format!("documents of {collection} that name the user ({count}) {outcome}{examples}"))
}

pub(super) async fn export(
    connection: &mut Connection,
    (target, shared): (&Environment, &Shared),
    args: ExportArgs,
) -> Result<(), CliError> {
    let (env, after) = (target.env.clone(), bytes::Bytes::new());
    let mut request = ExportUserRequest { env, user: args.user, after, include: args.include };
    let mut page = connection.export_user(request.clone()).await?;
    for one in &page.mentions {
        print_warning(described(
            one,
            &format!("may be other users', and are exported only with `--include {}`", one.collection),
        ));
    }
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
    let request =
        EraseUserRequest { env: target.env.clone(), user: args.user, keep: args.keep, remove: args.remove, dry_run };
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
    if !erased.functions.is_empty() {
        print_note(format_args!("these functions receive the erasure: {}", erased.functions.join(", ")));
    }
    for one in erased.mentions.iter().filter(|one| one.action.is_empty()) {
        print_warning(described(one, &format!("need `--remove {0}` or `--keep {0}`", one.collection)));
    }
    if erased.was_disabled {
        print_note(format_args!(
            "the ban of this disabled account stays; `yunbase user enable {}` lifts it",
            erased.uid
        ));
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
    let mentions = erased.mentions.iter().map(|one| {
        json!({
            "collection": one.collection,
            "dropped": one.is_dropped,
            "documents": one.documents,
            "action": if one.action.is_empty() { "undecided" } else { one.action.as_str() },
            "reason": match one.is_counted {
                true => format!("they name the user in {}", one.fields.join(", ")),
                false => "the collection is too large to count the documents that name the user".to_owned(),
            },
        })
    });
    shared.output.printed(Printed::Rows(rows.chain(mentions).collect()))?;
    if args.yes || shared.dry_run {
        return Ok(());
    }
    let message = match erased.mentions.iter().any(|one| one.action.is_empty()) {
        true => "nothing was changed; name each of these collections with --remove or --keep, and add --yes to confirm",
        false => "nothing was changed; add --yes to confirm",
    };
    Err(CliError::new(Exit::Unsafe, message))
}
