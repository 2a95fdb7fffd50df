//! Searches the text of a function's own code, without its dependencies, for what it uses.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use yunbase_base::call::Failure;

use super::{Packages, failed, on_thread};
use crate::record::VersionRecord;

/// Packages whose results are remembered.
pub(super) const PACKAGES_MAX: u64 = 10_000;
/// Enough for a bundle that contains its dependencies.
const FILE_BYTES_MAX: u64 = 16 << 20;
const SOURCE_EXTENSIONS: [&str; 5] = ["js", "cjs", "mjs", "ts", "py"];
const DEPENDENCY_FOLDERS: [&str; 2] = ["node_modules", "site-packages"];
/// The words of each way to read it: in the context or the variables, in the event, and in the headers of an HTTP function.
const OPENID_WORDS: [&[&str]; 3] = [&["OPENID"], &["userInfo", "openId"], &["x-wx-openid"]];

/// What a function's code mentions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Mentions {
    /// The caller's openid.
    pub(crate) openid: bool,
    /// Placing an order or a refund with WeChat Pay.
    pub(crate) orders: bool,
}

impl Packages {
    /// What the code of a version mentions.
    pub(crate) async fn mentions(
        &self,
        env: &str,
        version: &VersionRecord,
    ) -> Result<Mentions, Failure> {
        if let Some(known) = self.0.mentions.get(&version.digest) {
            return Ok(known);
        }
        self.ready(env, version).await?;
        let folder = self.0.cache.folder.join(&version.digest);
        let found = on_thread(move || search(folder).map_err(|error| failed(&error))).await?;
        self.0.mentions.insert(version.digest.clone(), found);
        Ok(found)
    }
}

/// Links are not followed.
fn search(package: PathBuf) -> io::Result<Mentions> {
    let (mut found, mut folders) = (Mentions::default(), vec![package]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() && !DEPENDENCY_FOLDERS.iter().any(|name| path.ends_with(name)) {
                folders.push(path);
            } else if kind.is_file() && is_source(&path) {
                let mut bytes = Vec::new();
                (File::open(path)?.take(FILE_BYTES_MAX)).read_to_end(&mut bytes)?;
                let text = String::from_utf8_lossy(&bytes);
                found.openid |= mentions_openid(&text);
                found.orders |= text.contains("unifiedOrder")
                    || text.contains("cloudPay[")
                    || (text.contains("cloudPay") && text.contains("functionName"));
            }
        }
    }
    Ok(found)
}

fn mentions_openid(source: &str) -> bool {
    let has_all = |words: &[&str]| words.iter().all(|word| source.contains(word));
    OPENID_WORDS.into_iter().any(has_all)
}

fn is_source(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    SOURCE_EXTENSIONS.iter().any(|known| extension == *known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_syntax_for_the_id_in_the_event_is_a_mention() {
        assert!(mentions_openid("event.userInfo?.openId"));
        assert!(mentions_openid("const { openId } = event.userInfo || {}"));
        assert!(!mentions_openid("event.userInfo.nickName"));
    }
}
