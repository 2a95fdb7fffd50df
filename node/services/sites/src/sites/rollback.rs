//! Rollbacks: which version returns, and how it differs from the live one.

use std::collections::BTreeSet;

use yunbase_base::system_store::Scope;
use yunbase_files::files::ATTEMPTS_MAX;
use yunbase_files::{StorageError, StorageResult};
use yunbase_server_proto::{RollbackDifference, RollbackPlan};

use super::{Sites, blocking, busy, not_found};
use crate::index::{File, Index};
use crate::record::{SITE_ID, SITES, Site, Version};

/// Files that a plan names.
const LISTED_FILES_MAX: usize = 100;

impl Sites {
    /// Makes version `to` live, or else the one that the live version replaced.
    pub(crate) async fn rollback(&self, scope: &Scope, to: Option<u64>) -> StorageResult<Site> {
        for _ in 0..ATTEMPTS_MAX {
            let kept = self.site(scope).await?.ok_or_else(|| no_site(scope))?;
            let site = Site { live: target(&kept.record, to)?.number, ..kept.record.clone() };
            if let Some(swapped) = self.store.swap(scope, SITES, SITE_ID, &kept, site).await? {
                return Ok(swapped.record);
            }
        }
        Err(busy())
    }

    /// What [`Self::rollback`] would change.
    pub(crate) async fn plan_rollback(&self, scope: &Scope, to: Option<u64>) -> StorageResult<RollbackPlan> {
        let site = self.site(scope).await?.ok_or_else(|| no_site(scope))?.record;
        let (live, target) = (target(&site, Some(site.live as u64))?, target(&site, to)?);
        let plan = RollbackPlan { live: live.number as u64, number: target.number as u64, ..RollbackPlan::default() };
        let (live, target) = (self.index(live).await?, self.index(target).await?);
        blocking(move || Ok(with_differences(plan, &live, &target))).await
    }
}

fn target(site: &Site, to: Option<u64>) -> StorageResult<&Version> {
    let live = site.live;
    let replaced = site.live_version().and_then(|version| version.replaced);
    let number = to.unwrap_or(replaced.unwrap_or(live - 1) as u64);
    let found = site.versions.iter().find(|one| one.number as u64 == number);
    found.ok_or_else(|| {
        let which = to.map_or(format!("before version {live}"), |to| to.to_string());
        not_found(format!("the site has no version {which}; see `yunbase site versions`"))
    })
}

fn with_differences(mut plan: RollbackPlan, live: &Index, target: &Index) -> RollbackPlan {
    let difference = |kind: &str, name: &str, value: &dyn Fn(&Index) -> Option<String>| {
        let (live, target) = (value(live), value(target));
        (live != target).then(|| RollbackDifference { kind: kind.to_owned(), name: name.to_owned(), live, target })
    };
    plan.changes.extend(difference("setting", "fallback", &|index| index.fallback.clone()));
    plan.changes.extend(difference("setting", "not_found", &|index| index.not_found.clone()));
    let all = live.files.iter().chain(&target.files);
    let paths: BTreeSet<&str> = all.map(|file| file.path.as_str()).collect();
    let mut files =
        paths.into_iter().filter_map(|path| difference("file", path, &|index| index.get(path).map(described)));
    plan.changes.extend(files.by_ref().take(LISTED_FILES_MAX));
    plan.omitted_files = files.count() as u32;
    plan
}

fn described(file: &File) -> String {
    let content = format!("{} B, {:.8}", file.size, file.etag());
    match &file.cache_control {
        Some(rule) => format!("{content}, Cache-Control: {rule}"),
        None => content,
    }
}

fn no_site(scope: &Scope) -> StorageError {
    let env = &scope.env;
    not_found(format!("environment `{env}` has no site; publish one with `yunbase site deploy`"))
}
