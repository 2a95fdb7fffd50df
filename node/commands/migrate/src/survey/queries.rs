//! Finds out whether the users of a web app read only their own documents.

use super::sources::{Side, Sources};
use crate::flow::{Site, is_openid_name};

/// The calls of `collection()` that may name this collection.
fn uses<'s>(sources: &'s Sources<'_>, name: &str) -> impl Iterator<Item = Site<'s>> {
    sources.calls("collection").filter(move |site| {
        let names = sources.mentions.complete(site.argument(0).strings());
        names.known.contains(name)
    })
}

fn is_read(operation: &Site<'_>) -> bool {
    matches!(operation.name(), "get" | "count" | "watch" | "end")
}

fn is_addition(operation: &Site<'_>) -> bool {
    matches!(operation.name(), "add" | "set")
}

fn filters_by(operation: Site<'_>, is_field: impl Fn(&str) -> bool) -> bool {
    let parts = operation.nested().filter(|it| it.name() == "and");
    let mut conditions = parts
        .flat_map(Site::arguments)
        .chain([operation.argument(0)]);
    matches!(operation.name(), "where" | "match")
        && conditions.any(|it| {
            let mut fields = it
                .fields()
                .into_keys()
                .chain(it.items().fields().into_keys());
            fields.any(&is_field)
        })
}

fn filters_by_user(operation: Site<'_>) -> bool {
    filters_by(operation, |field| {
        let plain = field.to_ascii_lowercase().replace('_', "");
        is_openid_name(field) || matches!(&*plain, "uid" | "userid" | "owner" | "ownerid")
    })
}

/// The reads from this call of `collection()` that have no step for which `limits` holds.
fn reads_without<'s>(collection: Site<'s>, limits: impl Fn(Site<'s>) -> bool) -> Vec<Site<'s>> {
    let is_request =
        |it: &Site<'_>| is_read(it) || is_addition(it) || matches!(it.name(), "update" | "remove");
    let mut requests: Vec<_> = collection.operations().filter(is_request).collect();
    let steps: Vec<_> = collection.operations().filter(|it| limits(*it)).collect();
    // A query that is kept in a variable may lead to any of the reads.
    let is_kept = |step: &Site<'s>| !requests.iter().any(|it| it.is_chained_with(*step));
    if steps.iter().any(is_kept) {
        return Vec::new();
    }
    requests.retain(|it| is_read(it) && !steps.iter().any(|step| it.is_chained_with(*step)));
    requests
}

/// Whether each read from this call of `collection()` names a user.
pub(super) fn reads_by_user(collection: Site<'_>) -> bool {
    reads_without(collection, filters_by_user).is_empty()
}

pub(super) fn is_read_by_user(sources: &Sources<'_>, name: &str) -> bool {
    uses(sources, name)
        .flat_map(Site::operations)
        .any(filters_by_user)
        && uses(sources, name).all(reads_by_user)
}

pub(super) fn is_added_by_web(sources: &Sources<'_>, name: &str) -> bool {
    let mut operations = uses(sources, name).flat_map(Site::operations);
    operations.any(|it| is_addition(&it) && sources.side(it.file()) == Side::Web)
}
