//! Stores a new version and makes it live.
//!
//! All chunks are pinned and durable before the commit that references them. The same commit drops the oldest version
//! other than the replaced one. Garbage collection then deletes its chunks unless something else references them.

use std::collections::HashSet;

use yunbase_base::system_store::{Changes, Scope};
use yunbase_chunkstore::{ChunkHash, UploadId};
use yunbase_files::blobs::WriteOptions;
use yunbase_files::files::ATTEMPTS_MAX;
use yunbase_files::manifests::SITE_VERSIONS;
use yunbase_files::possession::Tickets;
use yunbase_files::record::{Content, Piece};
use yunbase_files::{StorageError, StorageResult};
use yunbase_protocol::proto::DeploySiteRequest;

use super::{Sites, blocking, busy};
use crate::index::{Difference, Index};
use crate::plan::Plan;
use crate::record::{References, SITE_ID, SITES, Site, Version, references_id};
use crate::url::check_host_label;

/// Versions that are kept for rollback, including the live one.
const VERSIONS_MAX: usize = 10;
/// Chunks that are pinned in one step.
const PIN_STEP: usize = 4096;

/// The outcome of a deploy.
#[derive(Debug)]
pub(crate) struct Deployed {
    /// `None` after a dry run in an environment without a site.
    pub(crate) site: Option<Site>,
    pub(crate) is_unchanged: bool,
    pub(crate) digest: String,
    pub(crate) difference: Difference,
    pub(crate) warnings: Vec<String>,
}

impl Sites {
    /// Deploys the files of `request` on behalf of `by`.
    pub(crate) async fn deploy(&self, scope: &Scope, request: DeploySiteRequest, by: &str) -> StorageResult<Deployed> {
        check_host_label(&scope.env)?;
        let _permit = self.deploys.try_acquire().map_err(|_| {
            let message = "too many concurrent site deploys on this node; retry later";
            StorageError::TooMany(message.to_owned())
        })?;
        let upload = <[u8; 16]>::try_from(&request.upload[..])
            .map(|id| UploadId(u128::from_be_bytes(id)))
            .map_err(|_| StorageError::Invalid("an upload id must be 16 bytes".to_owned()))?;
        let tickets = Tickets::of(&self.signer, &scope.env, upload).ok_or_else(|| {
            let message = "this node has not loaded the cluster configuration yet";
            StorageError::Unavailable(message.to_owned())
        })?;
        let dry_run = request.dry_run;
        let before = self.site(scope).await?.map(|kept| kept.record);
        let live = before.as_ref().and_then(Site::live_version);
        let mut kept = Vec::new();
        for version in before.iter().flat_map(|site| &site.versions) {
            // A deploy must be able to replace a version whose index is lost.
            kept.push((
                Some(version.number) == live.map(|live| live.number),
                self.index(version).await.unwrap_or_default(),
            ));
        }
        let previous = kept.iter().find(|(is_live, _)| *is_live).map(|(_, index)| index.clone()).unwrap_or_default();
        let (Plan { index, warnings }, encoded) = blocking(move || {
            let settings = request.settings.unwrap_or_default();
            let mut plan = Plan::of(request.files, &settings, (!dry_run).then_some(&tickets))?;
            for (is_live, index) in &kept {
                plan.revalidate_edited_files(index);
                if *is_live {
                    plan.note_dropped_settings(index, &settings);
                }
            }
            let encoded = plan.index.encode()?;
            Ok((plan, encoded))
        })
        .await?;
        let digest = blake3::hash(&encoded).to_hex().to_string();

        let mut deployed = Deployed {
            is_unchanged: live.is_some_and(|version| version.digest == digest),
            digest: digest.clone(),
            difference: index.difference_from(&previous),
            site: before,
            warnings,
        };
        if dry_run {
            // An open upload would keep a growing cluster in repair for minutes. A dry run without content precedes its upload.
            if index.bytes() > 0 {
                self.blobs.end(upload);
            }
            return Ok(deployed);
        }

        // The guard in `written` also keeps a leaving node in the cluster until the commit.
        let options = WriteOptions { bytes_max: u64::MAX, md5: false };
        let written = self.blobs.write(&encoded[..], options).await?;
        let content = self.retain(upload, &index, &written.content).await?;
        let version = Version {
            number: 0,
            digest,
            index: written.content.clone(),
            index_bytes: encoded.len() as i64,
            files: index.files.len() as i64,
            bytes: index.bytes(),
            fallback: index.fallback,
            not_found: index.not_found,
            created_at_ms: self.clock.now_unix_ms(),
            created_by: by.to_owned(),
            replaced: None,
        };
        let (site, is_new) = self.commit(scope, version, &content).await?;
        self.blobs.end(upload);
        deployed.site = Some(site);
        deployed.is_unchanged = !is_new;
        Ok(deployed)
    }

    /// Pins the chunks of the files and of the stored index, and returns one content that references each of them once.
    async fn retain(&self, upload: UploadId, index: &Index, stored_index: &Content) -> StorageResult<Content> {
        let mut pieces: Vec<Piece> = index.pieces()?;
        let mut parts = self.blobs.parts(stored_index)?;
        // The limits on a site keep its index far below the size at which a content has chunk lists.
        while let Some((_, part)) = parts.next().await? {
            pieces.extend(part);
        }
        let mut seen = HashSet::new();
        pieces.retain(|piece| seen.insert(*piece));
        let mut content = self.blobs.build(upload);
        for step in pieces.chunks(PIN_STEP) {
            let hashes: Vec<ChunkHash> = step.iter().map(|piece| piece.hash).collect();
            let sizes = self.blobs.pin_all(upload, &hashes).await.map_err(expired)?;
            for (piece, bytes) in step.iter().zip(sizes) {
                if piece.bytes != bytes {
                    return Err(StorageError::BadContent(format!(
                        "chunk {} is {bytes} bytes, but the request declares {}",
                        piece.hash, piece.bytes
                    )));
                }
                content.push(*piece).await?;
            }
        }
        Ok(content.finish().await?.content)
    }

    /// Numbers `version` and makes it live. Returns the site, and `false` if an identical version was already live.
    async fn commit(&self, scope: &Scope, mut version: Version, content: &Content) -> StorageResult<(Site, bool)> {
        for _ in 0..ATTEMPTS_MAX {
            let mut changes = Changes::default();
            let mut versions = match self.site(scope).await? {
                Some(kept) => {
                    let live = kept.record.live_version();
                    if live.is_some_and(|live| live.digest == version.digest) {
                        return Ok((kept.record, false));
                    }
                    changes.expect_id(SITES, SITE_ID, &kept);
                    version.replaced = Some(kept.record.live);
                    kept.record.versions
                }
                None => {
                    changes.expect_none(SITES, SITE_ID);
                    version.replaced = None;
                    Vec::new()
                }
            };
            version.number = versions.first().map_or(1, |newest| newest.number + 1);
            versions.insert(0, version.clone());
            while versions.len() > VERSIONS_MAX
                && let Some(oldest) = versions.iter().rposition(|one| Some(one.number) != version.replaced)
            {
                let dropped = versions.remove(oldest);
                changes.remove(SITE_VERSIONS, &references_id(dropped.number));
            }
            let id = references_id(version.number);
            changes.put(SITE_VERSIONS, &id, &References { id: &id, content })?;
            let site = Site { id: SITE_ID.to_owned(), live: version.number, versions };
            changes.put(SITES, SITE_ID, &site)?;
            if self.store.commit(scope, changes).await? {
                return Ok((site, true));
            }
        }
        Err(busy())
    }
}

/// Repeating the request cannot bring back a chunk that no node has, so the error must not invite a retry.
fn expired(error: StorageError) -> StorageError {
    match error {
        StorageError::Damaged(why) => {
            StorageError::BadContent(format!("an uploaded chunk is no longer stored; deploy again ({why})"))
        }
        other => other,
    }
}
