//! The recovery file: what a repository cannot hold, encrypted with a passphrase.
//!
//! It is text, so that it survives mail and password managers: a line with the format, and then, in hexadecimal,
//! `salt || object`. The object is a bincode record, encrypted like those of a repository with the first line as its path.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use yunbase_base::durable_file;

use crate::error::{Error, Result};
use crate::format::encode;
use crate::location::Location;
use crate::repository::{Repository, SALT_BYTES, encrypt, stretch, unseal};

const MAGIC: &str = "yunbase recovery file ";
const FORMAT: u32 = 1;
const LINE_BYTES: usize = 32;
const RECEIPT: &str = "recovery-receipt";

/// All that is needed to open a repository. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Where it is.
    pub location: Location,
    /// Its password.
    pub password: String,
}

impl Access {
    /// Opens the repository.
    pub async fn open(&self) -> Result<Repository> {
        Repository::open(&self.location, &self.password).await
    }
}

/// The content of a recovery file. A change of its fields needs a new format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryFile {
    /// The id of the cluster whose backups it restores.
    pub cluster: String,
    /// The number of its data groups.
    pub groups: u32,
    /// When it was saved.
    pub saved_at_ms: i64,
    /// The repository.
    pub access: Access,
    /// The name of the user that ran the node.
    pub user: String,
    /// Whether the node had the runtime of functions.
    pub has_runtime: bool,
    /// The node's configuration file.
    pub config_path: PathBuf,
    /// The configuration keys that were set.
    pub settings: BTreeMap<String, String>,
    /// The files that they name, by key.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The files with the secrets of the command line, by path.
    pub operator_files: BTreeMap<PathBuf, Vec<u8>>,
}

impl RecoveryFile {
    /// Whoever has the file can guess without limit.
    pub const PASSPHRASE_CHARACTERS_MIN: usize = 12;

    /// Encrypts it. White space around the passphrase is ignored.
    pub async fn seal(&self, passphrase: &str) -> Result<String> {
        let least = Self::PASSPHRASE_CHARACTERS_MIN;
        if passphrase.chars().count() < least {
            return Err(Error::Invalid(format!(
                "the passphrase of a recovery file must have at least {least} characters"
            )));
        }
        let passphrase = match passphrase.trim() {
            "" => passphrase,
            trimmed => trimmed,
        };
        let (header, salt) = (format!("{MAGIC}{FORMAT}"), rand::random::<[u8; SALT_BYTES]>());
        let object = encrypt(&stretch(passphrase, &salt).await, &header, &encode(self));
        let mut text = header;
        for line in [&salt[..], &object[..]].concat().chunks(LINE_BYTES) {
            text.push('\n');
            text.push_str(&hex::encode(line));
        }
        text.push('\n');
        Ok(text)
    }

    /// Decrypts what [`seal`](Self::seal) returned. [`Error::WrongPassword`] also means that the text was altered.
    pub async fn open(text: &str, passphrase: &str) -> Result<Self> {
        let malformed = || Error::Invalid("it is not a recovery file, or is damaged".to_owned());
        let text = text.trim_start();
        let mut words = text.strip_prefix(MAGIC).ok_or_else(malformed)?.split_whitespace();
        let format = words.next().and_then(|word| word.parse::<u32>().ok());
        let format = format.ok_or_else(malformed)?;
        if format != FORMAT {
            return Err(Error::Invalid(format!(
                "it has format {format}, but this release reads format {FORMAT}; use a newer release"
            )));
        }
        let bytes = hex::decode(words.collect::<String>()).map_err(|_| malformed())?;
        let (salt, object) = bytes.split_first_chunk::<SALT_BYTES>().ok_or_else(malformed)?;
        let header = format!("{MAGIC}{format}");
        let record = unseal(passphrase, salt, &header, object).await?;
        bincode::deserialize(&record).map_err(|_| malformed())
    }
}

/// What the last recovery file of a node was saved from. It stays in the data directory, and has no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// A digest of the configuration and the files that it names.
    pub configuration: String,
    /// The [`Location::digest`] of the repository.
    pub repository: String,
}

impl Receipt {
    /// `None` if no recovery file has been saved from this data directory.
    pub fn read(data_dir: &Path) -> std::io::Result<Option<Self>> {
        durable_file::read(&data_dir.join(RECEIPT), RECEIPT, 1)
    }

    /// Replaces the receipt of a data directory.
    pub fn write(&self, data_dir: &Path) -> std::io::Result<()> {
        durable_file::write(&data_dir.join(RECEIPT), RECEIPT, 1, self)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const PASSPHRASE: &str = "correct horse battery";

    #[tokio::test]
    async fn only_the_passphrase_opens_a_file_and_only_as_it_was_written() {
        let file = RecoveryFile {
            cluster: "c".to_owned(),
            groups: 8,
            saved_at_ms: 1,
            access: Access { location: Location { address: "/r".to_owned(), s3_key: None }, password: "p".to_owned() },
            user: "u".to_owned(),
            has_runtime: true,
            config_path: "/c".into(),
            settings: [("k".to_owned(), "v".to_owned())].into(),
            files: [("k".to_owned(), vec![7])].into(),
            operator_files: [("/o".into(), vec![9])].into(),
        };
        assert_eq!(
            hex::encode(encode(&file)),
            "010000000000000063080000000100000000000000\
             02000000000000002f72000100000000000000700100000000000000750102000000000000002f63\
             010000000000000001000000000000006b010000000000000076\
             010000000000000001000000000000006b010000000000000007\
             010000000000000002000000000000002f6f010000000000000009"
        );
        assert_matches!(file.seal("short").await, Err(Error::Invalid(_)));
        let text = file.seal(PASSPHRASE).await.unwrap();
        let mailed = RecoveryFile::open(&text.replace('\n', "\r\n"), PASSPHRASE).await;
        assert!(mailed.unwrap() == file);
        let marked = file.seal(&format!("\u{feff}{PASSPHRASE}")).await.unwrap();
        assert!(RecoveryFile::open(&marked, PASSPHRASE).await.unwrap() == file);
        let padded = format!("  {PASSPHRASE}\u{a0} ");
        let trimmed = file.seal(&padded).await.unwrap();
        for passphrase in [PASSPHRASE, &padded] {
            assert!(RecoveryFile::open(&trimmed, passphrase).await.unwrap() == file);
        }
        // Release 0.4.0 kept the space that `echo` adds in cmd.
        let (spaced, salt) = (format!("{PASSPHRASE} "), [7; SALT_BYTES]);
        let object = encrypt(&stretch(&spaced, &salt).await, "header", b"old");
        for passphrase in [PASSPHRASE, &spaced] {
            assert_eq!(unseal(passphrase, &salt, "header", &object).await.unwrap(), b"old");
        }
        for (text, passphrase) in [(&text[..], "another passphrase"), (&text[..text.len() - 3], PASSPHRASE)] {
            let opened = RecoveryFile::open(text, passphrase).await;
            assert_matches!(opened.err(), Some(Error::WrongPassword));
        }
        for (text, reason) in [
            ("yunbase recovery file 2\n00", "format 2"),
            ("yunbase recovery file 1\n00", "damaged"),
            ("", "not a recovery file"),
        ] {
            let error = RecoveryFile::open(text, PASSPHRASE).await.err().unwrap();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
