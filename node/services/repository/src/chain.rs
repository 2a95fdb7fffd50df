//! One backup in a repository: a full backup and the chain of segments after it.

use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::Mutex;
use yunbase_docdb_core::Position;
use yunbase_protocol::proto::{BackupInfo, ReadChangesRequest};
use yunbase_server_proto::StoredBackup;

use crate::cluster::{cluster_of, wire};
use crate::error::{Error, Result};
use crate::format::{Collection, Event, Head, Layout, Lineage, Segment, TakenBy, encode, folder};
use crate::repository::{Repository, damaged};

/// Segments that are read ahead.
const READS_MAX: usize = 8;
/// The same if some are merged, and so may be much larger.
const MERGED_READS_MAX: usize = 3;
/// Listings of the segments, if they have a gap. One that runs during a merge can miss both the parts and the result.
const LISTINGS_MAX: usize = 3;

#[derive(Clone)]
pub(crate) struct Chain {
    pub(crate) repository: Repository,
    pub(crate) env: String,
    pub(crate) id: String,
    pub(crate) head: Head,
    pub(crate) lineage: Lineage,
}

/// The changes between two positions. Its segment may have more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) after: Position,
    pub(crate) to: Position,
    /// `None` if the repository lacks it.
    pub(crate) segment: Option<Segment>,
}

impl Link {
    fn has(&self, event: &Event) -> bool {
        event.position > self.after && event.position <= self.to
    }
}

/// The merged segment that a reader last took in place of a deleted one, and its events.
type Replacement = Mutex<Option<(Segment, Vec<Event>)>>;

fn decode_base(mut record: &[u8]) -> Option<Vec<Collection>> {
    let mut base: Vec<Collection> = bincode::deserialize_from(&mut record).ok()?;
    if !record.is_empty() {
        bincode::deserialize_from::<_, (Head, Lineage)>(&mut record).ok()?;
    }
    if !record.is_empty() {
        let mut layouts = bincode::deserialize::<Vec<Layout>>(record).ok()?.into_iter();
        for page in base.iter_mut().flat_map(|one| &mut one.pages) {
            page.layout = layouts.next()?;
        }
    }
    Some(base)
}

fn decode_head(mut record: &[u8]) -> Option<(Head, Lineage)> {
    let head = bincode::deserialize_from(&mut record).ok()?;
    match record.is_empty() {
        true => Some((head, Lineage::default())),
        false => Some((head, bincode::deserialize(record).ok()?)),
    }
}

fn decode_first_head(mut base: &[u8]) -> Option<(Head, Lineage)> {
    bincode::deserialize_from::<_, Vec<Collection>>(&mut base).ok()?;
    decode_head(base)
}

pub(crate) fn path(env: &str, id: &str, name: &str) -> String {
    folder(env, &format!("backups/{id}/{name}"))
}

impl Chain {
    pub(crate) fn new(repository: &Repository, env: &str, id: &str, (head, lineage): (Head, Lineage)) -> Self {
        Self { repository: repository.clone(), env: env.to_owned(), id: id.to_owned(), head, lineage }
    }

    /// `None` if the backup has no head.
    pub(crate) async fn open(repository: &Repository, env: &str, id: &str) -> Result<Option<Self>> {
        let head = repository.find(&path(env, id, "head"), decode_head).await?;
        Ok(head.map(|head| Self::new(repository, env, id, head)))
    }

    /// The backup as it was when its full copy ended, which does not depend on its head.
    pub(crate) async fn salvage(repository: &Repository, env: &str, id: &str) -> Result<Option<Self>> {
        let head = repository.find(&path(env, id, "base"), decode_first_head).await;
        let head = head.or_else(|error| error.into_damage().map(|_| None))?;
        Ok(head.map(|head| Self::new(repository, env, id, head)))
    }

    pub(crate) fn path(&self, name: &str) -> String {
        path(&self.env, &self.id, name)
    }

    pub(crate) fn segment_path(&self, segment: &Segment) -> String {
        self.path(&format!("log/{}", segment.name()))
    }

    /// The id of the cluster that it was taken from.
    pub(crate) fn cluster(&self) -> &str {
        cluster_of(&self.head.origin)
    }

    pub(crate) fn timeline(&self) -> String {
        let hash = blake3::hash(&encode(&(&self.env, &self.head.origin, self.lineage.branch)));
        hex::encode(&hash.as_bytes()[..6])
    }

    pub(crate) fn shares_timeline(&self, other: &Self) -> bool {
        self.lineage.branch == other.lineage.branch && self.head.origin == other.head.origin
    }

    /// Whether it counts as taken by a schedule that was set at `set_at_ms`.
    pub(crate) fn is_scheduled(&self, set_at_ms: i64) -> bool {
        match self.lineage.taken_by {
            TakenBy::Unknown => self.head.until_ms >= set_at_ms,
            taken_by => taken_by == TakenBy::Schedule,
        }
    }

    /// The request for the cluster's changes after a position of this backup.
    pub(crate) fn changes_after(&self, position: Position) -> ReadChangesRequest {
        ReadChangesRequest { env: self.env.clone(), origin: self.head.origin.clone(), after: Some(wire(position)) }
    }

    /// The record for `settings`, unless they are the last ones that the backup has.
    pub(crate) fn new_settings(&self, settings: &[u8]) -> Option<Vec<u8>> {
        let record = encode(&serde_bytes::Bytes::new(settings));
        let id = self.repository.id("settings", &record);
        self.head.settings.last().is_none_or(|(_, last)| *last != id).then_some(record)
    }

    pub(crate) fn stored(&self) -> StoredBackup {
        let taken_by = match self.lineage.taken_by {
            TakenBy::Unknown => "",
            TakenBy::Command => "command",
            TakenBy::Schedule => "schedule",
        };
        StoredBackup {
            info: Some(self.info()),
            cluster: self.cluster().to_owned(),
            timeline: self.timeline(),
            taken_by: taken_by.to_owned(),
        }
    }

    pub(crate) fn info(&self) -> BackupInfo {
        BackupInfo {
            env: self.env.clone(),
            id: self.id.clone(),
            from_ms: self.head.from_ms,
            until_ms: self.head.until_ms,
            documents: self.head.documents,
            changes: self.head.changes,
            damaged_files: self.head.damaged_files,
        }
    }

    pub(crate) async fn base(&self) -> Result<Vec<Collection>> {
        let path = self.path("base");
        let base = self.repository.find(&path, decode_base).await?;
        base.ok_or_else(|| damaged(&path, "is missing"))
    }

    /// All segments in its folder, whether they count or not.
    pub(crate) async fn segments(&self) -> Result<Vec<Segment>> {
        let files = self.repository.files(&self.path("log")).await?;
        let names = files.iter().filter_map(|file| file.location.filename());
        Ok(names.filter_map(Segment::parse).collect())
    }

    /// The links from the start to the head.
    pub(crate) async fn links(&self) -> Result<Vec<Link>> {
        let mut listings = 1..LISTINGS_MAX;
        loop {
            let links = link(self.segments().await?, &self.head, &self.lineage);
            if links.iter().all(|link| link.segment.is_some()) || listings.next().is_none() {
                return Ok(links);
            }
        }
    }

    /// The events of each link, even if its segment has been merged since it was listed. A damaged or missing segment gives an
    /// error, after which the stream continues.
    pub(crate) fn read(&self, links: Vec<Link>) -> BoxStream<'_, Result<Vec<Event>>> {
        let is_merged = |link: &Link| link.segment.is_some_and(|one| one.is_merged);
        let ahead = match links.iter().any(is_merged) {
            true => MERGED_READS_MAX,
            false => READS_MAX,
        };
        let reads = stream::iter(links).map(move |link| async move { (link, self.events(link).await) });
        let replacement = Arc::new(Replacement::default());
        let reads = reads.buffered(ahead).then(move |(link, read)| {
            let replacement = replacement.clone();
            async move {
                match read {
                    Err(error @ Error::Damaged { .. }) => self.merged_events(link, &replacement).await?.ok_or(error),
                    read => read,
                }
            }
        });
        reads.boxed()
    }

    async fn events(&self, link: Link) -> Result<Vec<Event>> {
        let Some(segment) = link.segment else {
            return Err(damaged(&self.path("log"), "lacks a segment"));
        };
        let mut events: Vec<Event> = self.repository.get(&self.segment_path(&segment)).await?;
        events.retain(|event| link.has(event));
        Ok(events)
    }

    /// The events of `link` from a merged segment that replaces its own, if there is one.
    async fn merged_events(&self, link: Link, last: &Replacement) -> Result<Option<Vec<Event>>> {
        let Some(part) = link.segment else {
            return Ok(None);
        };
        let mut last = last.lock().await;
        if last.as_ref().is_none_or(|(one, _)| !one.replaces(&part)) {
            let stored = self.segments().await?;
            let Some(merged) = stored.iter().copied().find(|one| one.replaces(&part)) else {
                return Ok(None);
            };
            let events: Vec<Event> = self.repository.get(&self.segment_path(&merged)).await?;
            *last = Some((merged, events));
        }
        let events = last.iter().flat_map(|(_, events)| events);
        Ok(Some(events.filter(|event| link.has(event)).cloned().collect()))
    }
}

fn link(mut stored: Vec<Segment>, head: &Head, lineage: &Lineage) -> Vec<Link> {
    stored.retain(|one| one.after < head.archived && one.writer == lineage.writer_after(one.after));
    let merged: Vec<Segment> = stored.iter().copied().filter(|one| one.is_merged).collect();
    stored.retain(|part| !merged.iter().any(|one| one.replaces(part)));
    stored.sort();
    let (mut links, mut after) = (Vec::new(), head.start);
    for segment in stored {
        // A merged segment can reach past this head, or past the position at which a clone took over.
        let end = lineage.next_writer_from(segment.after);
        let to = segment.to.min(end.unwrap_or(head.archived)).min(head.archived);
        if to <= after {
            continue;
        }
        if segment.after > after {
            links.push(Link { after, to: segment.after, segment: None });
            after = segment.after;
        }
        links.push(Link { after, to, segment: Some(segment) });
        after = to;
    }
    if after < head.archived {
        links.push(Link { after, to: head.archived, segment: None });
    }
    links
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After, to, writer.
    type Range = (u64, u64, u64);

    fn at(log_index: u64) -> Position {
        Position { log_index, op: 0 }
    }

    fn segment((after, to, writer): Range) -> Segment {
        Segment { after: at(after), to: at(to), has_contents: after == 1, is_merged: to == u64::MAX, writer }
    }

    /// Links the positions from 1 to 9.
    fn linked(stored: &[Range], writers: &[(u64, u64)]) -> Vec<Option<Range>> {
        let head = Head { start: at(1), archived: at(9), ..Head::default() };
        let lineage = Lineage {
            writers: writers.iter().map(|(from, writer)| (at(*from), *writer)).collect(),
            ..Lineage::default()
        };
        let links = link(stored.iter().copied().map(segment).collect(), &head, &lineage);
        let range = |one: Segment| (one.after.log_index, one.to.log_index, one.writer);
        links.iter().map(|link| link.segment.map(range)).collect()
    }

    #[test]
    fn segments_of_two_leaders_are_joined_and_a_gap_is_noticed() {
        let overlapping = [(5, 9, 0), (1, 7, 0), (1, 5, 0), (2, 3, 0), (9, 12, 0)];
        assert_eq!(linked(&overlapping, &[]), [(1, 5, 0), (1, 7, 0), (5, 9, 0)].map(Some));
        assert_eq!(linked(&[(1, 5, 0), (7, 8, 0)], &[]), [Some((1, 5, 0)), None, Some((7, 8, 0)), None]);
    }

    #[test]
    fn segments_of_a_clone_are_never_used() {
        let stored = [(1, 5, 0), (5, 7, 1), (5, 7, 2), (7, 9, 2), (5, 9, 0)];
        assert_eq!(linked(&stored, &[(5, 2)]), [(1, 5, 0), (5, 7, 2), (7, 9, 2)].map(Some));
        assert_eq!(linked(&stored, &[(5, 1)]), [Some((1, 5, 0)), Some((5, 7, 1)), None]);
    }

    #[test]
    fn a_segment_is_recognized_by_its_exact_name() {
        for segment in [(1, 5, 0), (5, u64::MAX, 7)].map(segment) {
            assert_eq!(Segment::parse(&segment.name()), Some(segment));
            assert_eq!(Segment::parse(&format!("{} (1)", segment.name())), None);
        }
    }
}
