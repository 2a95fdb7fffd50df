//! The read-only commands `ls`, `url`, `stat`, `usage` and `verify`; and `restore`, which uses the output of `ls --deleted`.

use std::time::{Duration, Instant};

use clap::Args;
use serde_json::{Value, json};
use yunbase_client::storage::{FileQuery, StoredFile, VerifyReport};

use super::copy::existing;
use super::meter::LINE_INTERVAL;
use super::remote::Remote;
use super::{Outcome, Session};
use crate::environment::EnvironmentArgs;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::moment::{parse_length, shown};
use crate::output::Printed;

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Folder or file path
    #[arg(default_value = ":")]
    place: String,
    /// List recursively instead of one level
    #[arg(long, short = 'r')]
    recursive: bool,
    /// List restorable deleted files, at any depth
    #[arg(long, conflicts_with = "recursive")]
    deleted: bool,
    /// Print at most this many entries; 0 = all
    #[arg(long, default_value_t = 1000)]
    limit: usize,
}

impl ListArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let place = Remote::parse(&self.place)?;
        let session = Session::of(target, [&place]).await?;
        if self.deleted {
            return self.deleted(&session, &place.path).await;
        }
        let mut rows = Vec::new();
        if !place.is_folder() {
            let file = session.storage.stat(&place.path).await?;
            rows.extend(file.as_ref().map(row));
        }
        let prefix = place.folder();
        let mut query = match self.recursive {
            true => FileQuery::below(prefix),
            false => FileQuery::level(prefix),
        };
        let limit = match self.limit {
            0 => usize::MAX,
            limit => limit,
        };
        loop {
            let page = session.storage.list(&query).await?;
            let mut level: Vec<(String, Value)> = page
                .prefixes
                .into_iter()
                .map(|path| (path.clone(), json!({ "path": path, "type": "folder" })))
                .collect();
            level.extend(page.files.iter().map(|file| (file.path.clone(), row(file))));
            level.sort_by(|a, b| a.0.cmp(&b.0));
            rows.extend(level.into_iter().map(|(_, row)| row));
            match page.next {
                Some(next) if rows.len() <= limit && next > query.after => query.after = next,
                _ => break,
            }
        }
        truncate(&mut rows, limit);
        if rows.is_empty() && !place.path.is_empty() {
            let message = format!("no file or folder at `{}`", place.path);
            return Err(CliError::new(Exit::NotFound, message));
        }
        Ok(Outcome::of(Printed::Rows(rows)))
    }
}

impl ListArgs {
    async fn deleted(&self, session: &Session, prefix: &str) -> Result<Outcome, CliError> {
        let limit = match self.limit {
            0 => usize::MAX,
            limit => limit,
        };
        let (mut rows, mut after) = (Vec::new(), String::new());
        while rows.len() <= limit {
            let page = session.storage.deleted(prefix, &after).await?;
            rows.extend(page.files.iter().map(|deleted| {
                json!({
                    "path": deleted.file.path, "version": deleted.file.version, "bytes": deleted.file.bytes,
                    "deleted": shown(deleted.deleted_at_ms),
                })
            }));
            match page.next {
                Some(next) if next > after => after = next,
                _ => break,
            }
        }
        truncate(&mut rows, limit);
        Ok(Outcome::of(Printed::Rows(rows)))
    }
}

fn truncate(rows: &mut Vec<Value>, limit: usize) {
    if rows.len() > limit {
        eprintln!("output truncated; use --limit 0 to print all entries");
        rows.truncate(limit);
    }
}

#[derive(Debug, Args)]
pub(super) struct RestoreArgs {
    /// Version of the deleted file
    version: String,
    /// Show what would be done without doing it
    #[arg(long)]
    dry_run: bool,
}

impl RestoreArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let session = Session::of(target, []).await?;
        if self.dry_run {
            return Ok(Outcome::of(Printed::Value(json!({ "would_restore": self.version }))));
        }
        let file = session.storage.restore(&self.version).await;
        if file.is_err() && self.version.contains([':', '/', '.']) {
            eprintln!("this command takes a version, not a path; `yunbase storage ls --deleted` lists them");
        }
        let file = file?;
        Ok(Outcome::of(Printed::Value(json!({
            "restored": file.path, "version": file.version, "bytes": file.bytes,
        }))))
    }
}

/// A file as a row of a listing.
fn row(file: &StoredFile) -> Value {
    json!({
        "path": file.path, "type": file.content_type, "bytes": file.bytes,
        "modified": shown(file.modified_at_ms), "etag": file.etag,
    })
}

#[derive(Debug, Args)]
pub(super) struct UrlArgs {
    /// File path
    place: String,
    /// How long the URL is valid: 90s, 30m, 2h, 7d [default: the cluster default]
    #[arg(long, value_parser = parse_length)]
    life: Option<Duration>,
}

impl UrlArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let place = Remote::parse(&self.place)?;
        let session = Session::of(target, [&place]).await?;
        let link = session.storage.link(&place.path, self.life).await?;
        Ok(Outcome::of(Printed::Text("url", link.url)))
    }
}

#[derive(Debug, Args)]
pub(super) struct StatArgs {
    /// File path
    place: String,
}

impl StatArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let place = Remote::parse(&self.place)?;
        let session = Session::of(target, [&place]).await?;
        // Says so in this command's own words when there is none.
        existing(&session.storage, &place.path).await?;
        let detail = session.storage.describe(&place.path).await?;
        let file = &detail.file;
        let holders: Vec<String> =
            detail.holders.iter().map(|(node, chunks)| format!("node {node}: {chunks}")).collect();
        Ok(Outcome::of(Printed::Value(json!({
            "path": file.path, "id": format!("cloud://{0}.{0}/{1}", session.target.env, file.path),
            "bytes": file.bytes, "type": file.content_type, "etag": file.etag, "version": file.version,
            "modified": shown(file.modified_at_ms), "owner": file.owner, "metadata": file.metadata,
            "chunks": detail.chunks, "unique_chunks": detail.unique_chunks, "unique_bytes": detail.unique_bytes,
            "shared_bytes": file.bytes.saturating_sub(detail.unique_bytes), "stored_bytes": detail.stored_bytes,
            "replicas": format!("{} of {}", detail.replicas_min, detail.replicas_wanted), "holders": holders,
            "files_with_same_content": detail.files_with_same_content,
        }))))
    }
}

/// `usage`: how much there is.
pub(super) async fn usage(target: &EnvironmentArgs) -> Result<Outcome, CliError> {
    let session = Session::of(target, []).await?;
    let usage = session.storage.usage().await?;
    Ok(Outcome::of(Printed::Value(json!({
        "files": usage.files, "bytes": usage.bytes,
        "deleted_files": usage.deleted_files, "deleted_bytes": usage.deleted_bytes,
        "unfinished_parts": usage.unfinished_parts, "unfinished_bytes": usage.unfinished_bytes,
    }))))
}

#[derive(Debug, Args)]
pub(super) struct VerifyArgs {
    /// Read and hash every replica instead of only checking that it exists
    #[arg(long)]
    deep: bool,
}

impl VerifyArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let session = Session::of(target, []).await?;
        let mut next = Instant::now() + LINE_INTERVAL;
        let progress = |report: &VerifyReport| {
            if Instant::now() >= next {
                next = Instant::now() + LINE_INTERVAL;
                eprintln!("checked {} files, {} chunks", report.files, report.chunks);
            }
        };
        let report = session.storage.verify(self.deep, progress).await?;
        let verdict = if report.is_clean() { Ok(()) } else { Err(CliError::failed(verdict(&report))) };
        let printed = json!({
            "clean": report.is_clean(), "files": report.files, "bytes": report.bytes, "chunks": report.chunks,
            "missing_copies": report.missing_copies, "damaged_copies": report.damaged_copies,
            "repaired_copies": report.repaired_copies, "lost_chunks": report.lost_chunks,
            "lost_files": report.lost_files, "unnamed_chunks": report.unnamed_chunks,
            "unreachable": report.unreachable,
        });
        Ok(Outcome { printed: Some(Printed::Value(printed)), verdict })
    }
}

/// What is wrong, worst first, and what to do about it.
fn verdict(report: &VerifyReport) -> String {
    if report.lost_chunks > 0 {
        return format!(
            "{} chunks have no intact replica on any node that responded; restart the nodes that are down, or restore the files from a backup",
            report.lost_chunks
        );
    }
    if !report.unreachable.is_empty() {
        let nodes: Vec<String> = report.unreachable.iter().map(u64::to_string).collect();
        return format!("some nodes did not respond: {}", nodes.join(", "));
    }
    if report.missing_copies + report.damaged_copies > 0 {
        return "some replicas are missing or corrupt; the cluster restores them automatically, check again later"
            .to_owned();
    }
    "nodes store unreferenced chunks; check again later".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_is_said_first() {
        let mut report = VerifyReport { unnamed_chunks: 1, ..VerifyReport::default() };
        assert!(verdict(&report).contains("unreferenced chunks"));
        report.missing_copies = 1;
        assert!(verdict(&report).contains("restores them"));
        report.unreachable = vec![3];
        assert!(verdict(&report).contains('3'));
        report.lost_chunks = 2;
        assert!(verdict(&report).contains("no intact replica"));
    }
}
