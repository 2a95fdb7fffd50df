//! Rewrites the vendor's file URLs in documents to links that last.

mod history;

use std::collections::{BTreeSet, HashMap};

use bson::{Bson, Document};
use memchr::memmem;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::file_links;

pub(crate) use self::history::History;
use crate::local;
use crate::mentions::{self, ID_SCHEME, VENDOR_DOMAINS};

/// About 25 MiB. A full cache is emptied.
const CACHED_LINKS_MAX: usize = 100_000;

/// Decodes a document if it may mention a file. Most do not, and stay encoded.
pub(crate) fn decode_if_mentioning(bytes: &[u8]) -> Option<Document> {
    let mut marks = VENDOR_DOMAINS.iter().chain([&ID_SCHEME]);
    let may_mention = marks.any(|mark| memmem::find(bytes, mark.as_bytes()).is_some());
    may_mention.then(|| Document::from_reader(bytes).ok())?
}

/// Calls `visit` with every string of a document but its `_id`.
pub(crate) fn each_string(document: &mut Document, visit: &mut dyn FnMut(&mut String)) {
    fn walk(value: &mut Bson, visit: &mut dyn FnMut(&mut String)) {
        match value {
            Bson::String(text) => visit(text),
            Bson::Array(values) => values.iter_mut().for_each(|value| walk(value, visit)),
            Bson::Document(fields) => fields.iter_mut().for_each(|(_, value)| walk(value, visit)),
            _ => {}
        }
    }
    let fields = document.iter_mut().filter(|(name, _)| *name != "_id");
    fields.for_each(|(_, value)| walk(value, visit));
}

/// The links of the cluster's files.
pub(crate) struct Links<'a> {
    target: &'a Environment,
    old_env: &'a str,
    /// The origin at which the app reaches the cluster.
    origin: &'a str,
    /// By path; `None` if the file has no such link.
    cache: HashMap<Box<str>, Option<Box<str>>>,
    history: History,
    /// The first path that has only the link of an earlier pull.
    pub(crate) first_lost: Option<String>,
}

impl<'a> Links<'a> {
    pub(crate) fn new(target: &'a Environment, old_env: &'a str, origin: &'a str, history: History) -> Self {
        Self { target, old_env, origin, cache: HashMap::new(), history, first_lost: None }
    }

    /// Rewrites encoded documents. Returns the indexes of those that still have a URL of the vendor.
    pub(crate) async fn rewrite(&mut self, encoded: &mut [Vec<u8>]) -> Result<Vec<usize>, CliError> {
        if self.cache.len() > CACHED_LINKS_MAX {
            self.cache.clear();
        }
        let mut unknown = BTreeSet::new();
        let mut mentioning = Vec::new();
        for (index, bytes) in encoded.iter().enumerate() {
            let Some(mut document) = decode_if_mentioning(bytes) else {
                continue;
            };
            each_string(&mut document, &mut |text| {
                let found = mentions::find(text, self.old_env).into_iter();
                let found = found.filter(|mention| mention.needs_link);
                let paths = found.flat_map(|mention| mention.readings);
                let paths = paths.filter(|(path, _)| !self.cache.contains_key(&**path));
                unknown.extend(paths.map(|(path, _)| path.into_owned()));
            });
            mentioning.push((index, document));
        }
        let unknown: Vec<String> = unknown.into_iter().collect();
        let links = file_links::lasting(self.target, &unknown).await?;
        self.history.record(&unknown, &links).map_err(local)?;
        for (path, mut link) in unknown.into_iter().zip(links) {
            if link.is_none()
                && let Some(earlier) = self.history.get(&path).map_err(local)?
            {
                self.first_lost.get_or_insert_with(|| path.clone());
                link = Some(earlier);
            }
            let link = link.map(|link| format!("{}{link}", self.origin).into());
            self.cache.insert(path.into(), link);
        }
        let mut left = Vec::new();
        for (index, mut document) in mentioning {
            let (mut is_changed, mut has_left) = (false, false);
            each_string(&mut document, &mut |text| {
                let link_of = |path: &str| self.cache.get(path)?.as_deref();
                let (rewritten, is_left) = mentions::rewrite(text, self.old_env, link_of);
                is_changed |= rewritten != *text;
                has_left |= is_left;
                *text = rewritten;
            });
            if is_changed {
                let failed = |error| CliError::failed(format!("cannot encode a document: {error}"));
                encoded[index] = document.to_vec().map_err(failed)?;
            }
            left.extend(has_left.then_some(index));
        }
        Ok(left)
    }
}
