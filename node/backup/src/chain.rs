//! One backup in a repository: a full backup and the chain of segments after it.

use futures::stream::{self, BoxStream, StreamExt as _};
use yunbase_client::proto::BackupInfo;
use yunbase_docdb_core::Position;

use crate::error::Result;
use crate::format::{Collection, Event, Head, Segment, folder};
use crate::repository::{Repository, damaged};

/// Segments that are read ahead.
const READS_MAX: usize = 8;

#[derive(Clone)]
pub(crate) struct Chain {
    pub(crate) repository: Repository,
    pub(crate) env: String,
    pub(crate) id: String,
    pub(crate) head: Head,
}

pub(crate) fn path(env: &str, id: &str, name: &str) -> String {
    folder(env, &format!("backups/{id}/{name}"))
}

impl Chain {
    /// The ids of all backups of `env`, complete or not, oldest first.
    pub(crate) async fn ids(repository: &Repository, env: &str) -> Result<Vec<String>> {
        repository.folders(&folder(env, "backups")).await
    }

    /// `None` if the backup has not been completed.
    pub(crate) async fn open(repository: &Repository, env: &str, id: &str) -> Result<Option<Self>> {
        let head = repository.find(&path(env, id, "head")).await?;
        Ok(head.map(|head| Self {
            repository: repository.clone(),
            env: env.to_owned(),
            id: id.to_owned(),
            head,
        }))
    }

    /// The complete backups of `env`, oldest first.
    pub(crate) async fn all(repository: &Repository, env: &str) -> Result<Vec<Self>> {
        let mut chains = Vec::new();
        for id in Self::ids(repository, env).await? {
            chains.extend(Self::open(repository, env, &id).await?);
        }
        chains.sort_by_key(|chain| chain.head.from_ms);
        Ok(chains)
    }

    pub(crate) fn path(&self, name: &str) -> String {
        path(&self.env, &self.id, name)
    }

    pub(crate) fn segment_path(&self, segment: &Segment) -> String {
        self.path(&format!("log/{}", segment.name()))
    }

    /// The id of the cluster that it was taken from.
    pub(crate) fn cluster(&self) -> Option<&str> {
        self.head.origin.split('/').next()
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
        self.repository.get(&self.path("base")).await
    }

    /// Segments in order, without a gap from the start. The second result says whether they reach the head.
    pub(crate) async fn segments(&self) -> Result<(Vec<Segment>, bool)> {
        let files = self.repository.files(&self.path("log")).await?;
        let names = files.iter().filter_map(|file| file.location.filename());
        let stored = names.filter_map(Segment::parse).collect();
        Ok(cover(stored, self.head.start, self.head.archived))
    }

    pub(crate) fn gap(&self) -> crate::Error {
        damaged(&self.path("log"), "lacks a segment")
    }

    /// The events of each of `segments`. Those that a previous segment also has are left out by its `after`.
    pub(crate) fn read(
        &self,
        segments: Vec<(Position, Segment)>,
    ) -> BoxStream<'_, Result<Vec<Event>>> {
        let reads = stream::iter(segments).map(move |(after, segment)| async move {
            let path = self.segment_path(&segment);
            let mut events: Vec<Event> = self.repository.get(&path).await?;
            events.retain(|event| event.position > after);
            Ok(events)
        });
        reads.buffered(READS_MAX).boxed()
    }
}

/// Pairs each segment with the end of the one before it.
pub(crate) fn linked(segments: &[Segment]) -> Vec<(Position, Segment)> {
    let ends = segments.iter().map(|segment| segment.to);
    let ends = std::iter::once(Position::default()).chain(ends);
    ends.zip(segments.iter().copied()).collect()
}

fn cover(mut stored: Vec<Segment>, start: Position, end: Position) -> (Vec<Segment>, bool) {
    stored.sort();
    let mut reached = start;
    stored.retain(|segment| {
        let continues = reached < end && segment.after <= reached && reached < segment.to;
        if continues {
            reached = segment.to;
        }
        continues
    });
    (stored, reached >= end)
}

/// The complete backups of `env`, oldest first.
pub async fn list(repository: &Repository, env: &str) -> Result<Vec<BackupInfo>> {
    let chains = Chain::all(repository, env).await?;
    Ok(chains.iter().map(Chain::info).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(log_index: u64) -> Position {
        Position { log_index, op: 0 }
    }

    fn segments(ranges: &[(u64, u64)]) -> Vec<Segment> {
        let segment = |&(after, to): &(u64, u64)| Segment {
            after: at(after),
            to: at(to),
            has_contents: after == 1,
        };
        ranges.iter().map(segment).collect()
    }

    #[test]
    fn segments_of_two_leaders_are_joined_and_a_gap_is_noticed() {
        let overlapping = segments(&[(5, 9), (1, 7), (1, 5), (2, 3), (9, 12)]);
        let expected = segments(&[(1, 5), (1, 7), (5, 9)]);
        assert_eq!(cover(overlapping, at(1), at(9)), (expected, true));
        let gapped = segments(&[(1, 5), (7, 9)]);
        assert_eq!(cover(gapped, at(1), at(9)), (segments(&[(1, 5)]), false));
        assert_eq!(cover(Vec::new(), at(1), at(1)), (Vec::new(), true));
    }

    #[test]
    fn a_segment_is_recognized_by_its_exact_name() {
        for segment in segments(&[(1, 5), (5, u64::MAX)]) {
            assert_eq!(Segment::parse(&segment.name()), Some(segment));
            assert_eq!(Segment::parse(&format!("{} (1)", segment.name())), None);
        }
    }
}
