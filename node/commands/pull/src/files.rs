//! The files as a [`Store`].
//!
//! The version of a file is the vendor's ETag, which the copy carries in its metadata; a file that was replaced here has none.
//! If the bucket cannot be listed, the files are those that documents mention. A file gets the `_openid` of those documents as
//! its owner if they all have the same one.

use std::io;
use std::path::Path;

use bson::{Document, doc};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use yunbase_base::collections::FILES;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, exit_of};
use yunbase_client::storage::{Condition, NewFile, StoredFile};
use yunbase_client::{Client, Error, ErrorKind, Storage};

use crate::ledger::Version;
use crate::local;
use crate::merge::{Applied, Change, Item, Store};
use crate::outcome::{Progress, Tally};
use crate::sort::{Sorted, Sorter};
use crate::vendor::{Bucket, EXPORT_FOLDER, FILE_IDS_MAX, Vendor, VendorError};

/// The metadata that holds the vendor's ETag.
const SOURCE_ETAG: &str = "pulled-etag";
/// Most files of an app are small, so latency dominates.
const FILES_IN_FLIGHT: usize = 8;
/// The first byte of an inventory record. An ETag follows, or a bucket, a slash and an openid.
const LISTED: u8 = b'l';
const MENTIONED: u8 = b'm';

/// Collects what is known of the vendor's files, by path.
pub(crate) struct Inventory(Sorter);

impl Inventory {
    pub(crate) fn new(folder: &Path) -> io::Result<Self> {
        Sorter::new(folder).map(Self)
    }

    /// Notes that a document of `owner`, which may be empty, mentions a file.
    pub(crate) fn mention(&mut self, path: &str, bucket: &str, owner: &str) -> io::Result<()> {
        let value = [&[MENTIONED], bucket.as_bytes(), b"/", owner.as_bytes()];
        self.0.push(path.into(), value.concat())
    }

    /// Adds the bucket's listing, and returns the number of its files.
    pub(crate) async fn list(&mut self, vendor: &Vendor, bucket: &Bucket) -> Result<u64, VendorError> {
        let mut progress = Progress::new("listing files", None);
        let (mut marker, mut count) = (Some(String::new()), 0);
        while let Some(after) = marker {
            let page = vendor.list(bucket, &after).await?;
            progress.advance(page.objects.len() as u64);
            for (path, etag) in page.objects {
                if !path.ends_with('/') && !path.starts_with(EXPORT_FOLDER) {
                    count += 1;
                    let value = [&[LISTED], etag.as_bytes()].concat();
                    self.0.push(path.into(), value)?;
                }
            }
            marker = page.next;
        }
        Ok(count)
    }

    pub(crate) fn finish(self) -> io::Result<Sorted> {
        self.0.finish()
    }
}

/// A file of the vendor.
#[derive(Default)]
pub(crate) struct Source {
    path: String,
    /// `None` until the listing or a request has shown that the file exists.
    etag: Option<String>,
    /// `None` if no document mentions the file.
    id: Option<String>,
    /// Empty if it is not known.
    owner: String,
    /// For a file that was not listed.
    url: Option<String>,
}

/// The state of the cluster's rules for files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileRules {
    Settled,
    /// The environment has none, and the vendor has refused to show its own.
    Unknown,
    /// They were unknown, and now admit only administrators.
    Closed,
}

/// The files that are being copied.
pub(crate) struct Files<'a> {
    pub(crate) vendor: &'a Vendor,
    pub(crate) bucket: Option<&'a Bucket>,
    pub(crate) inventory: Sorted,
    /// Whether the inventory has the whole listing.
    pub(crate) is_listed: bool,
    pub(crate) rules: FileRules,
    pub(crate) client: &'a Client,
    pub(crate) storage: Storage,
    pub(crate) folder: &'a Path,
}

fn version_of(file: Option<&StoredFile>) -> Version {
    file.map_or(Version::ABSENT, |file| {
        // Both sides use the MD5 of a file that was uploaded in one part, so a copy made by other means is recognized.
        let etag = file.metadata.get(SOURCE_ETAG).unwrap_or(&file.etag);
        Version::of(etag.trim_matches('"').as_bytes())
    })
}

impl Store for Files<'_> {
    type Content = Source;

    async fn next_items(&mut self, tally: &mut Tally) -> Result<Vec<Item<Source>>, CliError> {
        let mut items = Vec::new();
        while items.is_empty() && self.inventory.peek().is_some() {
            let sources = std::iter::from_fn(|| self.next_source().transpose());
            let sources: io::Result<Vec<Source>> = sources.take(FILE_IDS_MAX).collect();
            let mut sources = sources.map_err(local)?;
            if !self.is_listed {
                self.look_up(&mut sources, tally).await?;
            }
            items.extend(sources.into_iter().filter_map(|source| {
                Some(Item {
                    key: source.path.clone().into(),
                    version: Version::of(source.etag.as_ref()?.as_bytes()),
                    content: Some(source),
                })
            }));
        }
        let first = items.first().and_then(|item| item.content.as_ref());
        if let Some(sample) = first.filter(|_| self.rules == FileRules::Unknown) {
            self.rules = self.guess_rules(sample).await?;
        }
        tally.vendor += items.len() as u64;
        Ok(items)
    }

    async fn versions(&self, keys: &[&[u8]]) -> Result<Vec<Version>, CliError> {
        let versions = stream::iter(keys).map(async |key| {
            let stored = self.stat(&Self::describe(key)).await?;
            Ok(version_of(stored.as_ref()))
        });
        versions.buffered(FILES_IN_FLIGHT).try_collect().await
    }

    async fn apply(&self, changes: &[Change<'_, Source>]) -> Result<Vec<Applied>, CliError> {
        let applied = stream::iter(changes).map(|change| self.apply_one(change));
        applied.buffered(FILES_IN_FLIGHT).try_collect().await
    }

    fn describe(key: &[u8]) -> String {
        String::from_utf8_lossy(key).into_owned()
    }
}

impl Files<'_> {
    /// Closes the files, unless the vendor serves `sample` without a signature. It does that only if everybody reads files.
    async fn guess_rules(&self, sample: &Source) -> Result<FileRules, CliError> {
        let mut url = sample.url.clone();
        if let (None, Some(bucket)) = (&url, self.bucket) {
            let id = format!("cloud://{}.{}/{}", self.vendor.env, bucket.name, sample.path);
            let urls = self.vendor.file_urls(&[&id]).await.unwrap_or_default();
            url = urls.into_iter().flatten().flatten().next();
        }
        if let Some(unsigned) = url.as_deref().and_then(|url| url.split('?').next())
            && let Ok(Some(_)) = self.vendor.etag(unsigned).await
        {
            return Ok(FileRules::Settled);
        }
        let files = self.client.collection::<Document>(FILES);
        files.set_access(&doc! {"mode": "ADMINONLY"}).await?;
        Ok(FileRules::Closed)
    }

    /// Combines the records of the next path.
    fn next_source(&mut self) -> io::Result<Option<Source>> {
        let Some(key) = self.inventory.peek().map(<[u8]>::to_vec) else {
            return Ok(None);
        };
        let mut source = Source { path: Self::describe(&key), ..Source::default() };
        while let Some((_, value)) = self.inventory.pop_if(|next| next == key)? {
            let text = String::from_utf8_lossy(&value[1..]);
            match text.split_once('/').filter(|_| value[0] == MENTIONED) {
                None => source.etag = Some(text.into_owned()),
                Some((bucket, owner)) if source.id.is_none() => {
                    let bucket = self.bucket.map_or(bucket, |known| &known.name);
                    let (env, path) = (&self.vendor.env, &source.path);
                    source.id = Some(format!("cloud://{env}.{bucket}/{path}"));
                    owner.clone_into(&mut source.owner);
                }
                Some((_, owner)) if owner != source.owner => source.owner.clear(),
                Some(_) => {}
            }
        }
        Ok(Some(source))
    }

    /// Gets the URL and the ETag of each file that exists and was not listed.
    async fn look_up(&self, sources: &mut [Source], tally: &mut Tally) -> Result<(), CliError> {
        let unlisted = sources.iter_mut().filter(|source| source.etag.is_none());
        let unlisted: Vec<&mut Source> = unlisted.collect();
        let ids: Vec<&str> = unlisted.iter().filter_map(|one| one.id.as_deref()).collect();
        let urls = match self.vendor.file_urls(&ids).await {
            Ok(urls) => urls,
            Err(error) => vec![Err(error.refusal()?); ids.len()],
        };
        let probes = stream::iter(unlisted.into_iter().zip(urls)).map(async |(source, url)| {
            let probed = async {
                source.url = url.map_err(VendorError::Refused)?;
                if let Some(url) = &source.url {
                    source.etag = self.vendor.etag(url).await?;
                }
                Ok::<_, VendorError>(())
            };
            let probed = probed.await;
            (&source.path, probed)
        });
        let mut probes = std::pin::pin!(probes.buffered(FILES_IN_FLIGHT));
        while let Some((path, probed)) = probes.next().await {
            if let Err(error) = probed {
                tally.fail(path, &error.refusal()?);
            }
        }
        Ok(())
    }

    /// An invalid path has no file; writing it reports why.
    async fn stat(&self, path: &str) -> Result<Option<StoredFile>, CliError> {
        match self.storage.stat(path).await {
            Err(error) if exit_of(&error) == Exit::Usage => Ok(None),
            stored => Ok(stored?),
        }
    }

    async fn apply_one(&self, change: &Change<'_, Source>) -> Result<Applied, CliError> {
        let path = Self::describe(&change.item.key);
        let mut stored = None;
        if change.expected != Version::ABSENT {
            stored = self.stat(&path).await?;
            if version_of(stored.as_ref()) != change.expected {
                return Ok(Applied::Conflict);
            }
        }
        let (condition, owner) =
            stored.map_or((Condition::Absent, None), |stored| (Condition::Version(stored.version), stored.owner));
        let Some(source) = &change.item.content else {
            return applied(self.storage.delete(&path, condition).await.map(drop));
        };
        let downloaded = match (&source.url, self.bucket) {
            (None, Some(bucket)) => self.vendor.get(bucket, &path, self.folder).await,
            (url, _) => {
                let url = url.as_deref().unwrap_or_default();
                self.vendor.download(url, self.folder).await
            }
        };
        let download = match downloaded {
            Ok(download) => download,
            Err(error) => return Ok(Applied::Failed(error.refusal()?)),
        };
        let etag = source.etag.clone().unwrap_or_default();
        let mut file = NewFile::at(path).condition(condition);
        file = file.metadata(SOURCE_ETAG, etag);
        if let Some(content_type) = download.content_type {
            file = file.content_type(content_type);
        }
        let owner = owner.unwrap_or_else(|| source.owner.clone());
        if !owner.is_empty() {
            file = file.owner(owner);
        }
        let content = tokio::fs::File::from_std(download.file);
        applied(self.storage.put_file(file, content).await.map(drop))
    }
}

fn applied(result: Result<(), Error>) -> Result<Applied, CliError> {
    let Err(error) = result else {
        return Ok(Applied::Done);
    };
    match error.kind() {
        ErrorKind::Refused | ErrorKind::InvalidArgument if !error.is_unknown() => Ok(match exit_of(&error) {
            Exit::Conflict => Applied::Conflict,
            _ => Applied::Failed(error.message().to_owned()),
        }),
        _ => Err(error.into()),
    }
}
