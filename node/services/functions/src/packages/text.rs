//! Reads the text of a function's own code, and finds what `deploy` and `doctor` warn of. No finding decides a call.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_automata::meta::Regex;
use regex_automata::util::syntax;
use yunbase_base::call::Failure;

use super::{Packages, failed, on_thread};
use crate::record::VersionRecord;

/// Enough for a bundle that contains its dependencies.
const FILE_BYTES_MAX: u64 = 16 << 20;
const SOURCE_EXTENSIONS: [&str; 5] = ["js", "cjs", "mjs", "ts", "py"];
const DEPENDENCY_FOLDERS: [&str; 2] = ["node_modules", "site-packages"];

/// Libraries that run the callbacks of several calls in the async context of one.
static CONTEXT_LOSER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r#"(?:require\s*\(|from)\s*['"`](bluebird|q|request-promise|when|rsvp|promise|es6-promise|lie|dataloader|p-queue)['"`/]"#,
    )
});
/// Code that may read the caller's openid: from the context, the event, the headers or another function.
static OPENID_READER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"OPENID|x-wx-openid|(?s:userInfo.*openId|openId.*userInfo|callFunction.*\bopenid\b|\bopenid\b.*callFunction)",
    )
});
/// Other packages return its promises, so it also counts as an indirect dependency.
const BLUEBIRD: &str = "bluebird";

impl Packages {
    /// Runs `search` on the unpacked package of `version`.
    pub(crate) async fn search<T: Send + 'static>(
        &self,
        env: &str,
        version: &VersionRecord,
        search: fn(&Path) -> io::Result<T>,
    ) -> Result<T, Failure> {
        Box::pin(self.ready(env, version)).await?;
        let folder = self.0.cache.folder.join(&version.digest);
        on_thread(move || search(&folder).map_err(|error| failed(&error))).await
    }

    /// Whether the code of `version` may need its caller's openid.
    pub(crate) async fn reads_openid(&self, env: &str, version: &VersionRecord) -> Result<bool, Failure> {
        if let Some(known) = self.0.openid_readers.get(&version.digest) {
            return Ok(known);
        }
        let found = self.search(env, version, reads_openid).await?;
        self.0.openid_readers.insert(version.digest.clone(), found);
        Ok(found)
    }

    /// A library with which the overlapping calls of `version` can run as each other's users.
    pub(crate) async fn context_loser(&self, env: &str, version: &VersionRecord) -> Result<Option<String>, Failure> {
        // A server gets its user from each request.
        if version.config.concurrency <= 1 || version.config.is_server() {
            return Ok(None);
        }
        self.search(env, version, context_loser).await
    }
}

fn reads_openid(package: &Path) -> io::Result<bool> {
    for file in source_files(package)? {
        if OPENID_READER.is_match(&code_of(&file)?) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn context_loser(package: &Path) -> io::Result<Option<String>> {
    for file in source_files(package)? {
        if let Some([name, _]) = groups(&CONTEXT_LOSER, &code_of(&file)?).next() {
            return Ok(Some(name.to_owned()));
        }
    }
    let installed = fs::symlink_metadata(package.join("node_modules").join(BLUEBIRD));
    Ok(installed.is_ok().then(|| BLUEBIRD.to_owned()))
}

pub(crate) fn pattern(text: &str) -> Regex {
    let ascii = syntax::Config::new().unicode(false).utf8(false);
    let built = Regex::builder().syntax(ascii).build(text);
    built.expect("the patterns are constant")
}

/// The first two groups of each match.
pub(crate) fn groups<'t>(pattern: &'static Regex, text: &'t str) -> impl Iterator<Item = [&'t str; 2]> {
    let matches = pattern.captures_iter(text);
    matches.map(move |found| [1, 2].map(|at| found.get_group(at).map_or("", |span| &text[span])))
}

/// Links are not followed.
pub(crate) fn source_files(package: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), vec![package.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            let extension = path.extension().unwrap_or_default();
            if kind.is_dir() && !DEPENDENCY_FOLDERS.iter().any(|name| path.ends_with(name)) {
                folders.push(path);
            } else if kind.is_file() && SOURCE_EXTENSIONS.iter().any(|known| extension == *known) {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

/// The text of a file without the comments that begin a line.
pub(crate) fn code_of(file: &Path) -> io::Result<String> {
    static COMMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?m)^[ \t]*(?://.*|/\*(?s:.*?)\*/)"));
    let mut bytes = Vec::new();
    File::open(file)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    let parts = COMMENT.split(&bytes);
    Ok(parts.map(|span| String::from_utf8_lossy(&bytes[span.range()])).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_of_the_openid_are_found() {
        let package = tempfile::tempdir().unwrap();
        for (source, expected) in [
            ("const { openId } = event.userInfo || {}", true),
            ("add({ owner: OPENID })", true),
            ("(await cloud.callFunction(login)).result.openid", true),
            ("event.userInfo.nickName", false),
        ] {
            fs::write(package.path().join("index.js"), source).unwrap();
            assert_eq!(reads_openid(package.path()).unwrap(), expected, "{source}");
        }
    }

    #[test]
    fn libraries_that_lose_the_context_are_found() {
        let package = tempfile::tempdir().unwrap();
        for (source, expected) in [
            ("const rp = require('request-promise')", Some("request-promise")),
            ("import Q from \"q\"", Some("q")),
            ("require('request-promise-native'); require('qs')", None),
            ("// 旧的 require('q')", None),
        ] {
            fs::write(package.path().join("index.js"), source).unwrap();
            assert_eq!(context_loser(package.path()).unwrap().as_deref(), expected);
        }
        fs::create_dir_all(package.path().join("node_modules/bluebird")).unwrap();
        assert_eq!(context_loser(package.path()).unwrap().unwrap(), BLUEBIRD);
    }
}
