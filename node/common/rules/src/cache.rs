//! Caches the compiled rules of collections by the version of their access document. A later environment of the same name
//! may repeat a version, so an entry is used only for the document that it was compiled from. Unused entries are evicted.

use std::sync::Arc;

use bson::RawDocument;
use moka::sync::Cache;
use yunbase_base::call::Failure;

use crate::access::Rules;
use crate::limits::CACHED_RULES_MAX;
use crate::refusal::denied_by_rules;

/// Environment, collection, version.
type Key = (Box<str>, Box<str>, u64);

/// The access document and its rules.
type Compiled = (Arc<[u8]>, Arc<Rules>);

/// Identity of the environment, collection.
type Name = (Box<str>, Box<str>);

/// A node's compiled rules.
pub struct RuleCache {
    compiled: Cache<Key, Compiled>,
    /// What this node last heard of collections whose group has no replica here.
    remote: Cache<Name, (u64, Arc<Rules>)>,
}

impl Default for RuleCache {
    fn default() -> Self {
        Self { compiled: Cache::new(CACHED_RULES_MAX), remote: Cache::new(CACHED_RULES_MAX) }
    }
}

impl RuleCache {
    /// The rules of an access document. One that this release does not understand allows nothing.
    pub fn compiled(
        &self,
        env: &str,
        collection: &str,
        version: u64,
        access: &RawDocument,
    ) -> Result<Arc<Rules>, Failure> {
        let key = (env.into(), collection.into(), version);
        if let Some((source, rules)) = self.compiled.get(&key)
            && *source == *access.as_bytes()
        {
            return Ok(rules);
        }
        let rules = Arc::new(Rules::parse(access).map_err(|error| {
            denied_by_rules(
                collection,
                format!("this node cannot parse the rules of collection '{collection}': {error}"),
            )
        })?);
        self.compiled.insert(key, (access.as_bytes().into(), rules.clone()));
        Ok(rules)
    }

    /// What was last heard of a collection elsewhere. It may be out of date, which the database there notices.
    /// It compares only versions, so `env` must differ between environments that have had the same name.
    pub fn heard(&self, env: &str, collection: &str) -> Option<(u64, Arc<Rules>)> {
        self.remote.get(&(env.into(), collection.into()))
    }

    /// Notes what was heard of a collection elsewhere.
    pub fn hear(&self, env: &str, collection: &str, version: u64, rules: Arc<Rules>) {
        self.remote.insert((env.into(), collection.into()), (version, rules));
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn a_version_is_compiled_once_and_nonsense_allows_nothing() {
        let cache = RuleCache::default();
        let first = cache.compiled("e", "c", 1, &rawdoc! { "mode": "READONLY" }).expect("compiled");
        let again = cache.compiled("e", "c", 1, &rawdoc! { "mode": "READONLY" }).expect("cached");
        assert!(Arc::ptr_eq(&first, &again));
        let reused = cache.compiled("e", "c", 1, &rawdoc! {}).expect("compiled");
        assert_eq!(*reused, Rules::Private);
        let next = cache.compiled("e", "c", 2, &rawdoc! {}).expect("compiled");
        assert_eq!(*next, Rules::Private);
        let failure = cache.compiled("e", "c", 3, &rawdoc! { "mode": "LATER" }).expect_err("refused");
        assert_eq!(failure.code, "DATABASE_PERMISSION_DENIED");
    }
}
