//! What the requests to one collection show about its documents.

use std::collections::BTreeSet;

use yunbase_rules::owner::OWNER;

use super::filters::{Field, is_fixed_list};
use super::requests::{Method, Request};
use super::sources::Side;

/// Names of fields that usually hold a user's id, without a final `id` or `user`.
const PERSON_FIELDS: [&str; 16] = [
    "author",
    "buyer",
    "createdby",
    "creator",
    "customer",
    "from",
    "member",
    "members",
    "owner",
    "payer",
    "receiver",
    "recipient",
    "seller",
    "sender",
    "to",
    "u",
];
/// Parts of the names of fields that must not be published.
const PRIVATE_FIELDS: [&str; 12] = [
    "address", "email", "idcard", "mobile", "openid", "passw", "phone", "pwd", "realname",
    "secret", "token", "unionid",
];
/// Parts of the names of collections that must not be published.
const PRIVATE_COLLECTIONS: [&str; 20] = [
    "account", "address", "admin", "chat", "contact", "customer", "employee", "mail", "member",
    "message", "order", "patient", "pay", "profile", "secret", "session", "staff", "student",
    "token", "user",
];

#[derive(Debug, Default)]
pub(super) struct Uses {
    /// The first use in a page.
    pub(super) place: Option<(String, usize)>,
    /// The first use in a web app. It has no effect on the suggestion.
    pub(super) web_place: Option<(String, usize)>,
    /// The first use anywhere.
    pub(super) first_place: Option<(String, usize)>,
    pub(super) requests: Vec<Request>,
}

fn plain(name: &str) -> String {
    name.to_ascii_lowercase().replace(['_', '-'], "")
}

fn is_person_field(path: &str) -> bool {
    let name = plain(path.rsplit('.').next().unwrap_or(path));
    let name = name.strip_suffix("id").unwrap_or(&name);
    name == "user" || PERSON_FIELDS.contains(&name.strip_suffix("user").unwrap_or(name))
}

fn has_part(name: &str, parts: &[&str]) -> bool {
    let name = plain(name);
    parts.iter().any(|part| name.contains(part))
}

impl Uses {
    /// Whether the Mini Program makes such a request.
    pub(super) fn in_pages(&self, is_method: impl Fn(Method) -> bool) -> bool {
        self.requests
            .iter()
            .any(|it| it.side == Side::App && is_method(it.method))
    }

    /// Whether the Mini Program lists documents for a user who knows nothing about them, such as a coupon's code.
    pub(super) fn is_listed(&self) -> bool {
        self.certain().any(|it| {
            (it.side, it.method) == (Side::App, Method::Read)
                && !it.content.has_unknown_filter
                && it.content.filters.iter().any(is_fixed_list)
        })
    }

    pub(super) fn is_added_by_functions(&self) -> bool {
        self.requests
            .iter()
            .any(|it| matches!(it.side, Side::Function | Side::Script) && it.method.adds())
    }

    /// The requests of the Mini Program and of functions that are certainly for this collection.
    fn certain(&self) -> impl Iterator<Item = &Request> {
        self.requests
            .iter()
            .filter(|it| it.side != Side::Web && !it.content.is_ambiguous)
    }

    fn additions(&self) -> impl Iterator<Item = &Request> {
        self.certain().filter(|it| it.method.adds())
    }

    /// The fields of new documents, including the `_id` of `set`.
    fn added(&self) -> impl Iterator<Item = &Field> {
        self.additions().flat_map(fields)
    }

    /// The fields that the Mini Program compares with a value that is not fixed.
    fn filters(&self) -> impl Iterator<Item = &Field> {
        let requests = self.certain().filter(|it| it.side == Side::App);
        requests
            .flat_map(|it| &it.content.compared)
            .filter(|it| !it.is_literal)
    }

    /// The fields that get an openid in a new document, or that a query compares with one.
    fn owners(&self) -> BTreeSet<&str> {
        let compared = self.certain().flat_map(|it| &it.content.compared);
        let owners = compared.chain(self.added()).filter(|it| it.has_openid);
        owners.map(|it| it.path.as_str()).collect()
    }

    /// Whether a field holds an openid, or a name suggests personal data.
    pub(super) fn is_personal(&self, name: &str) -> bool {
        let mut fields = self
            .requests
            .iter()
            .filter(|it| it.side != Side::Web)
            .flat_map(fields);
        has_part(name, &PRIVATE_COLLECTIONS)
            || fields.any(|it| it.has_openid || has_part(&it.path, &PRIVATE_FIELDS))
            || self.filters().any(|it| is_person_field(&it.path))
    }

    pub(super) fn has_secrets(&self) -> bool {
        let mut fields = self.requests.iter().flat_map(fields);
        fields.any(|it| has_part(&it.path, &["passw", "pwd", "secret", "token"]))
    }

    pub(super) fn is_list(&self, path: &str) -> bool {
        path != OWNER
            && self
                .certain()
                .flat_map(fields)
                .any(|it| it.is_list && it.path == path)
    }

    /// A rule cannot compare a field of the objects in a list.
    pub(super) fn can_stand_in_rule(&self, path: &str) -> bool {
        path.chars()
            .all(|c| c.is_alphanumeric() || "_.".contains(c))
            && !path
                .match_indices('.')
                .any(|(at, _)| self.is_list(&path[..at]))
    }

    /// Whether documents have an `_openid`.
    pub(super) fn has_owner(&self) -> bool {
        let may_get_one = self.additions().next().is_none()
            || self.additions().any(|it| it.content.has_unknown_data)
            || self.added().any(|it| it.path == OWNER);
        self.in_pages(Method::adds) || (may_get_one && self.owners().contains(OWNER))
    }

    /// `_openid`, and the fields in which pages repeat it.
    pub(super) fn creators(&self) -> BTreeSet<&str> {
        let is_by_pages = !self.is_added_by_functions();
        let copies = self.added().filter(|it| {
            is_by_pages
                && it.has_openid
                && !it.is_list
                && matches!(&*it.path, "_id" | "openid" | "openId")
        });
        copies.map(|it| it.path.as_str()).chain([OWNER]).collect()
    }

    /// The fields that name the users who read a document. A name such as `userId` does not show that a field holds an openid.
    pub(super) fn readers(&self) -> BTreeSet<&str> {
        let mut owners = self.owners();
        let filters = self
            .filters()
            .filter(|it| !it.is_any_user)
            .map(|it| it.path.as_str());
        let readers = filters.filter(|path| owners.contains(path));
        let mut readers: BTreeSet<&str> = readers.collect();
        if self.has_owner() {
            readers.insert(OWNER);
        } else if readers.is_empty() && owners.len() == 1 {
            readers.append(&mut owners);
        }
        readers
    }
}

fn fields(request: &Request) -> impl Iterator<Item = &Field> {
    request
        .content
        .compared
        .iter()
        .chain(&request.content.written)
}
