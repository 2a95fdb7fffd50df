//! An open repository: a store of compressed, encrypted and authenticated objects.
//!
//! `config` holds a random key, encrypted with a key that Argon2id derives from the password. Every other object is
//! `salt || ChaCha20-Poly1305(zstd(record))` under a key of its own, with its path as associated data. An object that is
//! altered, truncated or moved therefore fails to open.

use std::sync::Arc;
use std::time::Instant;

use argon2::{Algorithm, Argon2, Params, Version};
use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::format::{Id, VERSION};
use crate::line::{Line, RateLimit};
use crate::location::Location;
use crate::pace::Pace;

/// Twice the largest record, which is a segment with one change of the largest document.
pub(crate) const OBJECT_BYTES_MAX: usize = 128 << 20;
const CONFIG: &str = "config";
const PASSWORD_CHARACTERS_MIN: usize = 8;
pub(crate) const SALT_BYTES: usize = 24;
/// Higher levels cost more time than the smaller objects save on a fast network.
const COMPRESSION_LEVEL: i32 = 1;
/// The second recommendation of RFC 9106, with one lane.
const ARGON2_MEMORY_KIB: u32 = 64 << 10;
const ARGON2_PASSES: u32 = 3;

#[derive(Serialize, Deserialize)]
struct Config {
    version: u32,
    salt: String,
    key: String,
}

fn malformed() -> Error {
    damaged(CONFIG, "is malformed")
}

impl Config {
    fn encode(&self) -> Vec<u8> {
        serde_json::to_vec_pretty(self).expect("strings and numbers are JSON")
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        let config: Self = serde_json::from_slice(bytes).map_err(|_| malformed())?;
        if config.version > VERSION {
            return Err(Error::Invalid(format!(
                "the repository has format {}, but this release reads formats up to {VERSION}; use a newer release",
                config.version
            )));
        }
        Ok(config)
    }
}

/// An open repository. Clones are the same.
#[derive(Clone)]
pub struct Repository {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) line: Arc<Line>,
    pub(crate) pace: Pace,
    address: Arc<str>,
    key: [u8; 32],
    /// The key as `config` has it.
    encrypted_key: Arc<str>,
}

impl Repository {
    /// Opens an existing repository.
    pub async fn open(location: &Location, password: &str) -> Result<Self> {
        let store = location.open(false)?;
        let config = read(&*store, CONFIG).await?;
        Self::unlock(location, store, &config.ok_or_else(|| location.missing())?, password).await
    }

    /// Opens a repository, or creates one if the location is empty.
    pub async fn open_or_create(location: &Location, password: &str) -> Result<Self> {
        let store = location.open(true)?;
        if let Some(config) = read(&*store, CONFIG).await? {
            return Self::unlock(location, store, &config, password).await;
        }
        if password.chars().count() < PASSWORD_CHARACTERS_MIN {
            return Err(Error::Invalid(format!(
                "the password of a new repository must have at least {PASSWORD_CHARACTERS_MIN} characters"
            )));
        }
        // A new key would make the backups of a repository that has lost its `config` unreadable for good.
        if has_records(&*store).await? {
            return Err(damaged(CONFIG, "is missing"));
        }
        let (key, salt): ([u8; 32], [u8; SALT_BYTES]) = rand::random();
        let config = Config {
            version: 1,
            salt: hex::encode(salt),
            key: hex::encode(encrypt(&stretch(password, &salt).await, CONFIG, &key)),
        };
        let (path, mode) = (Path::from(CONFIG), PutMode::Create.into());
        match store.put_opts(&path, config.encode().into(), mode).await {
            Ok(_) => return Ok(Self::new(location, store, key, config)),
            // Another process was faster, or the service has no conditional writes.
            Err(_) if read(&*store, CONFIG).await?.is_some() => {}
            Err(_) => drop(store.put(&path, config.encode().into()).await?),
        }
        Self::open(location, password).await
    }

    fn new(location: &Location, store: Arc<dyn ObjectStore>, key: [u8; 32], config: Config) -> Self {
        Self {
            store,
            line: Line::new(location.address.starts_with("s3://")),
            pace: Pace::default(),
            address: location.address.as_str().into(),
            key,
            encrypted_key: config.key.into(),
        }
    }

    async fn unlock(location: &Location, store: Arc<dyn ObjectStore>, config: &[u8], password: &str) -> Result<Self> {
        let config = Config::decode(config)?;
        let salt = hex::decode(&config.salt).ok();
        let salt = salt.and_then(|salt| salt.try_into().ok());
        let salt = salt.ok_or_else(malformed)?;
        let encrypted = hex::decode(&config.key).map_err(|_| malformed())?;
        let key = unseal(password, &salt, CONFIG, &encrypted).await?;
        let key = key.try_into().map_err(|_| malformed())?;
        Ok(Self::new(location, store, key, config))
    }

    async fn config(&self) -> Result<Config> {
        let stored = read(&*self.store, CONFIG).await?;
        let config = stored.map(|bytes| Config::decode(&bytes)).transpose()?;
        config.filter(|config| *config.key == *self.encrypted_key).ok_or_else(|| {
            Error::NotFound(format!(
                "the backup repository at `{}` has lost its file `config`, without which nothing can be restored; check the mount or the bucket's expiry rules",
                self.address
            ))
        })
    }

    /// Fails unless the location still has the repository that was opened.
    pub async fn check(&self) -> Result<()> {
        self.config().await.map(drop)
    }

    /// Marks the repository as having the newest format. Releases that do not know it refuse it.
    pub(crate) async fn raise_format(&self) -> Result<()> {
        let mut config = self.config().await?;
        if config.version < VERSION {
            config.version = VERSION;
            self.store.put(&Path::from(CONFIG), config.encode().into()).await?;
        }
        Ok(())
    }

    /// Sets how fast all clones write, also in the uploads that are running.
    pub fn set_rate_limit(&self, limit: RateLimit) {
        self.line.set_limit(limit);
    }

    /// Lets [`RateLimit::Auto`] take most of the line while this process, a node, sends little else.
    pub fn use_idle_line(&self) {
        self.line.use_when_idle();
    }

    /// The same repository, whose records are encoded and decoded at `pace`.
    pub(crate) fn with_pace(&self, pace: Pace) -> Self {
        Self { pace, ..self.clone() }
    }

    /// Runs `work` on a blocking thread, as a step of the pace.
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.pace.wait().await;
        let pace = self.pace.clone();
        blocking(move || {
            let began = Instant::now();
            let result = work();
            pace.charge(began.elapsed());
            result
        })
        .await
    }

    /// Distinguishes this repository from all others, without revealing its key.
    pub fn fingerprint(&self) -> String {
        hex::encode(blake3::derive_key("yunbase 2026-12 backup fingerprint v1", &self.key))
    }

    /// The name of an object with this content. It is keyed, so that it reveals nothing about the content.
    pub(crate) fn id(&self, kind: &str, content: &[u8]) -> Id {
        let key = blake3::derive_key("yunbase 2026-12 backup names v1", &self.key);
        let mut hasher = blake3::Hasher::new_keyed(&key);
        hasher.update(kind.as_bytes()).update(b"\0").update(content);
        hasher.finalize().into()
    }

    /// Stores an encoded record durably.
    pub(crate) async fn put(&self, path: &str, record: Vec<u8>) -> Result<()> {
        let (key, name) = (self.key, path.to_owned());
        let sealed = self.compute(move || encrypt(&key, &name, &compress(&record))).await;
        Box::pin(self.line.put(&*self.store, path, sealed.into())).await
    }

    /// Reads and authenticates a record that must exist.
    pub(crate) async fn get<T>(&self, path: &str) -> Result<T>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let found = self.find(path, |record| bincode::deserialize(record).ok()).await?;
        found.ok_or_else(|| damaged(path, "is missing"))
    }

    pub(crate) async fn find<T>(&self, path: &str, decode: fn(&[u8]) -> Option<T>) -> Result<Option<T>>
    where
        T: Send + 'static,
    {
        let Some(sealed) = read(&*self.store, path).await? else {
            return Ok(None);
        };
        let (key, name) = (self.key, path.to_owned());
        let opened = self.compute(move || {
            let record = decompress(&decrypt(&key, &name, &sealed)?)?;
            decode(&record)
        });
        let record = opened.await.ok_or_else(|| damaged(path, "is corrupt"))?;
        Ok(Some(record))
    }

    /// Whether an object can be read. One that is empty or in an archive storage class exists, but cannot.
    pub(crate) async fn can_read(&self, path: &str) -> Result<bool> {
        match self.store.get_range(&Path::from(path), 0..1).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(_) => self.has(path).await.map(|_| false),
        }
    }

    pub(crate) async fn has(&self, path: &str) -> Result<bool> {
        match self.store.head(&Path::from(path)).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) async fn delete(&self, path: &Path) -> Result<()> {
        match self.store.delete(path).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// All objects below a folder.
    pub(crate) async fn files(&self, folder: &str) -> Result<Vec<ObjectMeta>> {
        let listed = self.store.list(Some(&Path::from(folder)));
        Ok(listed.try_collect().await?)
    }

    /// The names of the folders in a folder, sorted.
    pub(crate) async fn folders(&self, folder: &str) -> Result<Vec<String>> {
        let folder = Path::from(folder);
        let listed = self.store.list_with_delimiter(Some(&folder)).await?;
        let names = listed.common_prefixes.iter().filter_map(Path::filename);
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort();
        Ok(names)
    }

    /// The environments that the repository has anything of, [`CLUSTER`](crate::CLUSTER) included.
    pub async fn environments(&self) -> Result<Vec<String>> {
        self.folders("environments").await
    }
}

pub(crate) fn damaged(path: &str, problem: &'static str) -> Error {
    let path = path.to_owned();
    Error::Damaged { path, problem }
}

impl Location {
    /// Whether any cluster has written backups here. It needs no password, and changes nothing.
    pub async fn has_backups(&self) -> Result<bool> {
        match self.open(false) {
            Err(Error::NotFound(_)) => Ok(false),
            store => has_records(&*store?).await,
        }
    }
}

async fn has_records(store: &dyn ObjectStore) -> Result<bool> {
    let stored = store.list(Some(&Path::from("environments")));
    // Locks are empty.
    let mut records = stored.try_filter(|file| std::future::ready(file.size > 0));
    Ok(records.try_next().await?.is_some())
}

async fn read(store: &dyn ObjectStore, path: &str) -> Result<Option<Bytes>> {
    match store.get(&Path::from(path)).await {
        Ok(found) if found.meta.size > OBJECT_BYTES_MAX as u64 => Err(damaged(path, "is corrupt")),
        Ok(found) => Ok(Some(found.bytes().await?)),
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        Err(error) if error.to_string().contains("InvalidObjectState") => {
            Err(damaged(path, "is in an archive storage class"))
        }
        Err(error) => Err(error.into()),
    }
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and drops this task too.
        Err(_) => std::future::pending().await,
    }
}

pub(crate) async fn stretch(password: &str, salt: &[u8; SALT_BYTES]) -> [u8; 32] {
    let (password, salt) = (password.to_owned(), *salt);
    blocking(move || {
        let params = Params::new(ARGON2_MEMORY_KIB, ARGON2_PASSES, 1, None);
        let params = params.expect("the parameters are constants");
        let mut key = [0; 32];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
            .hash_password_into(password.as_bytes(), &salt, &mut key)
            .expect("the salt and the output have valid lengths");
        key
    })
    .await
}

/// Decrypts an object with a password. Up to release 0.3.0, the byte order mark of a password file became part of the password.
/// White space that a shell or an editor has added may be part of it too, so the usual forms are tried.
pub(crate) async fn unseal(password: &str, salt: &[u8; SALT_BYTES], path: &str, sealed: &[u8]) -> Result<Vec<u8>> {
    let (trimmed, mark) = (password.trim(), yunbase_base::text::MARK);
    let endings = ["", " ", "  ", "\t", "\r", "\u{3000}"];
    let others = endings.map(|ending| format!("{trimmed}{ending}"));
    let mut spellings = Vec::from(others);
    spellings.insert(2, format!("{mark}{password}"));
    spellings.push(format!(" {trimmed}"));
    spellings.retain(|other| other != password);
    spellings.insert(0, password.to_owned());
    for password in spellings {
        if let Some(plain) = decrypt(&stretch(&password, salt).await, path, sealed) {
            return Ok(plain);
        }
    }
    Err(Error::WrongPassword)
}

/// Each object has its own key, so the nonce can be constant however many objects there are.
fn cipher(key: &[u8; 32], salt: &[u8]) -> (LessSafeKey, Nonce) {
    let own = blake3::keyed_hash(key, salt);
    let own = UnboundKey::new(&CHACHA20_POLY1305, own.as_bytes()).expect("the key has 32 bytes");
    (LessSafeKey::new(own), Nonce::assume_unique_for_key([0; 12]))
}

pub(crate) fn encrypt(key: &[u8; 32], path: &str, plain: &[u8]) -> Vec<u8> {
    let salt: [u8; SALT_BYTES] = rand::random();
    let mut sealed = Vec::with_capacity(SALT_BYTES + plain.len() + CHACHA20_POLY1305.tag_len());
    sealed.extend_from_slice(&salt);
    sealed.extend_from_slice(plain);
    let (cipher, nonce) = cipher(key, &salt);
    let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(path), &mut sealed[SALT_BYTES..]);
    sealed.extend_from_slice(tag.expect("objects are far below 256 GiB").as_ref());
    sealed
}

pub(crate) fn decrypt(key: &[u8; 32], path: &str, sealed: &[u8]) -> Option<Vec<u8>> {
    let (salt, body) = sealed.split_at_checked(SALT_BYTES)?;
    let ((cipher, nonce), mut body) = (cipher(key, salt), body.to_vec());
    let length = cipher.open_in_place(nonce, Aad::from(path), &mut body).ok()?.len();
    body.truncate(length);
    Some(body)
}

fn compress(plain: &[u8]) -> Vec<u8> {
    let mut compressed = vec![0; zstd_safe::compress_bound(plain.len())];
    let length = zstd_safe::compress(&mut compressed[..], plain, COMPRESSION_LEVEL);
    compressed.truncate(length.expect("the buffer has the worst-case size"));
    compressed
}

fn decompress(compressed: &[u8]) -> Option<Vec<u8>> {
    let length = zstd_safe::get_frame_content_size(compressed).ok()??;
    let mut plain = vec![0; usize::try_from(length).ok()?];
    zstd_safe::decompress(&mut plain[..], compressed).ok()?;
    Some(plain)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::format::encode;

    #[tokio::test]
    async fn only_the_password_opens_an_object_and_only_as_it_was_written() {
        let folder = tempfile::tempdir().unwrap();
        let location = Location { address: folder.path().to_str().unwrap().to_owned(), s3_key: None };
        let absent = Repository::open(&location, "password").await;
        assert_matches!(absent.err(), Some(Error::NotFound(_)));
        let short = Repository::open_or_create(&location, "short").await;
        assert_matches!(short.err(), Some(Error::Invalid(_)));
        let created = Repository::open_or_create(&location, "password").await;
        let (path, record) = ("environments/a", encode(&"plain text"));
        created.unwrap().put(path, record).await.unwrap();

        let wrong = Repository::open_or_create(&location, "Password").await;
        assert_matches!(wrong.err(), Some(Error::WrongPassword));
        let repository = Repository::open(&location, "password").await.unwrap();
        assert_eq!(repository.get::<String>(path).await.unwrap(), "plain text");

        let stored = std::fs::read(folder.path().join(path)).unwrap();
        assert!(!stored.windows(5).any(|window| window == b"plain"));
        let mut flipped = stored.clone();
        flipped[30] ^= 1;
        let cut = &stored[..stored.len() - 1];
        for (path, bytes) in [("moved", &stored[..]), (path, &flipped), (path, cut)] {
            std::fs::write(folder.path().join(path), bytes).unwrap();
            let read = repository.get::<String>(path).await;
            assert_matches!(read, Err(Error::Damaged { .. }), "{path}");
        }

        std::fs::remove_file(folder.path().join(CONFIG)).unwrap();
        let keyless = Repository::open_or_create(&location, "password").await;
        assert_matches!(keyless.err(), Some(Error::Damaged { .. }));
    }
}
