//! Keeps a ban in force when a restore goes back to before the banned user signed up.

use bson::Document;

use super::notes::USERS;
use super::revocations::IDENTITIES;

/// What the restored environment must get of a disabled `user` whom it lacks, by collection. `identities` may include those of others.
///
/// Without the account, its WeChat account, address or custom id could sign up again. A name and a password identify nobody,
/// so such an account is not kept. The user's record comes last, so that a resumed restore that finds it has the others too.
pub fn records_of_ban(user: &Document, identities: &[Document]) -> Vec<(&'static str, Document)> {
    let own = || (identities.iter()).filter(|one| one.get("uid") == user.get("_id"));
    if !own().any(|one| one.contains_key("provider_user_id")) {
        return Vec::new();
    }
    let mut kept = user.clone();
    // Restored documents under the openid may be another's. The user takes it as at a link, once they have moved.
    kept.remove("openid");
    let records = own().map(|one| (IDENTITIES, one.clone()));
    records.chain([(USERS, kept)]).collect()
}
