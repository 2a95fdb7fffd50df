//! Links that do not expire, for files that every user may read. Apps store such links in their documents.
//!
//! A link proves only that its holder was given the path, which `unsigned_file_urls = false` requires. The storage rules are
//! checked at every download. The key is a document of the environment and the signature omits the environment's name, so stored
//! links keep working after a restore, also into another cluster or under another name.
//!
//! A link also names the file's owner, so that it does not serve what another user stores at the path after a deletion. Links
//! of release 0.3.0 name no owner, and stay valid.

use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq as _;
use yunbase_base::system_store::{Scope, unexpected};
use yunbase_rules::Action;
use yunbase_rules::access::Permission;

use crate::error::StorageResult;
use crate::file_service::FileService;
use crate::files::Files;
use crate::path::FilePath;
use crate::record::FileRecord;

/// The query parameter with the signature.
pub(crate) const SIGNATURE: &str = "link";
/// The query parameter that changes when the file is replaced, so that a new link is not answered from a cache.
pub(crate) const VERSION: &str = "v";

const KEYS: &str = "_sys.file_link_keys";
const KEY_ID: &str = "current";
/// Hexadecimal digits of a signature. The tag of the owner follows them.
const SIGNATURE_DIGITS: usize = 32;
const OWNER_DIGITS: usize = 16;
/// The end users, which `yunbase-auth` writes.
const USERS: &str = "_sys.users";
/// The most users with one openid that are read.
const OWNERS_MAX: usize = 8;

#[derive(Serialize, Deserialize)]
struct KeyRecord {
    #[serde(rename = "_id")]
    id: String,
    #[serde(with = "serde_bytes")]
    key: [u8; 32],
}

/// Signs the lasting links of one environment.
pub struct LastingLinks {
    key: [u8; 32],
}

/// A link whose signature is valid.
pub struct VerifiedLink {
    key: [u8; 32],
    /// Empty if the link names no owner.
    owner_tag: String,
}

impl VerifiedLink {
    /// A link to whatever file has its path.
    pub(crate) fn without_owner() -> Self {
        Self { key: [0; 32], owner_tag: String::new() }
    }

    /// Whether `record` is the linked file or a replacement of it. A file that an administrator replaces loses its owner.
    pub(crate) fn is_for(&self, record: &FileRecord) -> bool {
        self.owner_tag.is_empty() || record.owner.is_none() || self.owner_tag == owner_tag(&self.key, record)
    }

    /// Whether the link names the `_openid` that the file's owner had before linking or unlinking a WeChat account.
    pub(crate) async fn names_former_owner(
        &self,
        files: &Files,
        scope: &Scope,
        record: &FileRecord,
    ) -> StorageResult<bool> {
        #[derive(Deserialize)]
        struct User {
            #[serde(rename = "_id")]
            uid: String,
            former_openid: Option<String>,
        }

        let (store, mut record) = (&files.inner().store, record.clone());
        let owner = record.owner.take().unwrap_or_default();
        for filter in [bson::doc! { "openid": &owner }, bson::doc! { "_id": &owner }] {
            let users = store.page::<User>(scope, USERS, filter, &[], Vec::new(), OWNERS_MAX);
            for user in users.await?.records {
                for former in std::iter::once(user.uid).chain(user.former_openid) {
                    record.owner = Some(former);
                    if self.is_for(&record) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }
}

impl LastingLinks {
    /// `None` if the environment cannot have such links at present. The first call creates the key.
    pub async fn open_or_create(service: &FileService, scope: &Scope) -> StorageResult<Option<Self>> {
        if !everyone_reads(service, scope).await? {
            return Ok(None);
        }
        Self::read_or_create(service, scope).await.map(Some)
    }

    /// The same whatever the rules are.
    pub(crate) async fn read_or_create(service: &FileService, scope: &Scope) -> StorageResult<Self> {
        if let Some(links) = Self::read(service, scope).await? {
            return Ok(links);
        }
        let record = KeyRecord { id: KEY_ID.to_owned(), key: rand::random() };
        // A concurrent call may have inserted its key first.
        let store = &service.files.inner().store;
        store.insert(scope, KEYS, &record).await?;
        Ok(Self::read(service, scope).await?.ok_or_else(unexpected)?)
    }

    /// `None` if the environment has never had a link. The caller must check the rules.
    pub(crate) async fn read(service: &FileService, scope: &Scope) -> StorageResult<Option<Self>> {
        let kept = service.files.inner().store.get::<KeyRecord>(scope, KEYS, KEY_ID).await?;
        Ok(kept.map(|kept| Self { key: kept.record.key }))
    }

    /// A key for another purpose, which `context` names. It does not reveal the key of lasting links.
    pub(crate) fn derive(&self, context: &str, text: &str) -> [u8; 32] {
        subkey(context, &self.key, text)
    }

    /// The query of the link to `record`, with its `?`.
    pub fn query(&self, record: &FileRecord) -> String {
        let tag = owner_tag(&self.key, record);
        let (signature, version) = (self.sign(&record.path, &tag), version_of(record));
        format!("?{SIGNATURE}={signature}{tag}&{VERSION}={version}")
    }

    /// `None` unless `text` is the value of [`SIGNATURE`] in a link to `path`.
    pub(crate) fn verify(&self, path: &FilePath, text: &str) -> Option<VerifiedLink> {
        let (signature, tag) = text.split_at_checked(SIGNATURE_DIGITS)?;
        let expected = self.sign(path.as_str(), tag);
        bool::from(expected.as_bytes().ct_eq(signature.as_bytes()))
            .then(|| VerifiedLink { key: self.key, owner_tag: tag.to_owned() })
    }

    /// Each tag has its own key, so that a link with the tag removed or changed is not valid.
    fn sign(&self, path: &str, owner_tag: &str) -> String {
        let key = match owner_tag {
            "" => self.key,
            tag => subkey("yunbase lasting link signature v1", &self.key, tag),
        };
        blake3::keyed_hash(&key, path.as_bytes()).to_hex()[..SIGNATURE_DIGITS].to_owned()
    }
}

/// The key of the exported workbook that stores `salt`. Like a link, it outlasts restores. It depends on the environment's
/// name, so that those who may read a copy cannot read the workbooks of the original.
pub async fn workbook_key(service: &FileService, scope: &Scope, salt: &str) -> StorageResult<[u8; 32]> {
    let links = LastingLinks::read_or_create(service, scope).await?;
    Ok(links.derive("yunbase workbook base v2", &format!("{}/{salt}", scope.env)))
}

/// Depends on the path too, so that links do not reveal which files have the same owner.
fn owner_tag(key: &[u8; 32], record: &FileRecord) -> String {
    let key = subkey("yunbase lasting link owner v1", key, &record.path);
    let owner = record.owner.as_deref().unwrap_or_default();
    blake3::keyed_hash(&key, owner.as_bytes()).to_hex()[..OWNER_DIGITS].to_owned()
}

fn subkey(context: &str, key: &[u8; 32], text: &str) -> [u8; 32] {
    blake3::derive_key(context, &[key.as_slice(), text.as_bytes()].concat())
}

/// The value of [`VERSION`] for `record`.
pub(crate) fn version_of(record: &FileRecord) -> String {
    hex::encode(&blake3::hash(record.version.as_bytes()).as_bytes()[..6])
}

async fn everyone_reads(service: &FileService, scope: &Scope) -> StorageResult<bool> {
    Ok(service.access.rules(scope).await?.permission(Action::Read) == Permission::Everyone)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file_of(owner: Option<&str>) -> FileRecord {
        FileRecord {
            path: "a.png".to_owned(),
            size: 0,
            content_type: String::new(),
            etag: String::new(),
            version: String::new(),
            owner: owner.map(str::to_owned),
            metadata: Default::default(),
            modified_at_ms: 0,
            content: Default::default(),
        }
    }

    #[test]
    fn a_link_names_its_owner_and_links_without_one_stay_valid() {
        let (key, path) = ([7; 32], FilePath::parse("a.png").unwrap());
        let links = LastingLinks { key };
        let unowned = hex::encode(&blake3::keyed_hash(&key, b"a.png").as_bytes()[..16]);
        let opens = |text: &str| {
            let link = links.verify(&path, text)?;
            Some([Some("ann"), None, Some("bob")].map(|owner| link.is_for(&file_of(owner))))
        };
        assert_eq!(opens(&unowned), Some([true; 3]));
        let query = links.query(&file_of(Some("ann")));
        let new = query.split(['=', '&']).nth(1).unwrap();
        assert_eq!(opens(new), Some([true, true, false]));
        let signature = &new[..SIGNATURE_DIGITS];
        assert_eq!(opens(signature), None);
        let of_bob = owner_tag(&key, &file_of(Some("bob")));
        assert_eq!(opens(&format!("{signature}{of_bob}")), None);
    }
}
