//! The shared objects that a repository has, from one listing instead of a request for each.
//!
//! A listing is valid only while the backup lock under which it was read is held, because a prune may delete any object
//! afterwards. It only saves requests: an object that it lacks is looked for, or stored again.

use futures::TryStreamExt as _;
use object_store::ObjectMeta;
use object_store::path::Path;

use crate::error::Result;
use crate::format::{Id, folder, object_path};
use crate::lock::Lock;
use crate::repository::{Repository, SALT_BYTES};

/// By default, the lifecycle rules of Amazon S3 leave smaller objects in their storage class.
const LARGE_BYTES: u64 = 128 << 10;

/// The ids, sorted.
#[derive(Default)]
pub(super) struct Listing(Vec<Id>);

impl Listing {
    /// Empty if the bucket has moved objects to an archive storage class, where they are listed but cannot be read. Lifecycle
    /// rules take the oldest first, so the oldest small and the oldest large object are tried.
    pub(super) async fn read(repository: &Repository, env: &str, _held: &Lock) -> Result<Self> {
        let objects = Path::from(folder(env, "objects"));
        let mut files = repository.store.list(Some(&objects));
        let mut ids = Vec::new();
        let mut oldest: [Option<ObjectMeta>; 2] = [None, None];
        while let Some(file) = files.try_next().await? {
            let Some(id) = id_of(env, &file) else {
                continue;
            };
            ids.push(id);
            let of_size = &mut oldest[usize::from(file.size >= LARGE_BYTES)];
            if of_size.as_ref().is_none_or(|other| file.last_modified < other.last_modified) {
                *of_size = Some(file);
            }
        }
        for file in oldest.into_iter().flatten() {
            if !repository.can_read(file.location.as_ref()).await? {
                return Ok(Self::default());
            }
        }
        ids.sort_unstable();
        Ok(Self(ids))
    }

    pub(super) fn contains(&self, id: &Id) -> bool {
        self.0.binary_search(id).is_ok()
    }
}

/// `None` for a file that is misplaced, or too short to be an object.
fn id_of(env: &str, file: &ObjectMeta) -> Option<Id> {
    let id = Id::try_from(hex::decode(file.location.filename()?).ok()?).ok()?;
    let path: &str = file.location.as_ref();
    (file.size > SALT_BYTES as u64 && path == object_path(env, &id)).then_some(id)
}
