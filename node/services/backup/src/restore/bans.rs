//! Keeps a ban in force when a restore goes back to before the banned user signed up.

use bson::Document;

use super::notes::USERS;
use super::revocations::IDENTITIES;

/// A field of a user who was kept only for the ban: the plan of that restore, which gives the user no further credentials.
pub const KEPT_BY: &str = "kept_by";

/// What the restored environment must get of a disabled `user` whom it lacks, by collection. `identities` may include those of others.
///
/// Without the account, its WeChat account, address, custom id or device could sign up again. A user name identifies nobody and may be
/// that of a restored user, so it is not kept. The user's record comes last, so that a resumed restore that finds it has the others too.
pub fn records_of_ban(
    user: &Document,
    identities: &[Document],
    plan: &str,
) -> Vec<(&'static str, Document)> {
    let is_anonymous = user.get_bool("anonymous").unwrap_or(false);
    let mut records: Vec<_> = identities
        .iter()
        .filter(|one| one.get("uid") == user.get("_id"))
        .filter(|one| is_anonymous || one.contains_key("provider_user_id"))
        .map(|one| (IDENTITIES, one.clone()))
        .collect();
    if !records.is_empty() {
        let mut kept = user.clone();
        kept.insert(KEPT_BY, plan);
        kept.remove("username");
        // Restored documents under the openid may be another's. The user takes it as at a link, once they have moved.
        // An anonymous user only shares it with that WeChat account's own user, and never links it.
        if !is_anonymous {
            kept.remove("openid");
        }
        records.push((USERS, kept));
    }
    records
}
