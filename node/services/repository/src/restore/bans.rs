//! Keeps a ban in force when a restore goes back to before the banned user signed up.
//!
//! `_sys.bans` has an unkeyed hash of each identity of a user who was removed while disabled. A copy also gets the
//! original's present bans, and a new cluster those at the end of the timeline.

use std::collections::HashMap;

use bson::Document;

use super::notes::USERS;
use super::revocations::IDENTITIES;

/// A field of a user who was kept only for the ban: the plan of that restore, which gives the user no further credentials.
pub const KEPT_BY: &str = "kept_by";

/// Deleted users whom a restore brings back, by the ids of the identities that they return with.
pub type Returning = HashMap<String, Document>;

/// What the restored environment must get for a disabled `user` whom it lacks, by collection. `identities` may include those of others.
///
/// Without the account, its WeChat account, address, custom id or device could sign up again. If a `returning` user has that
/// identity, that user keeps it and is disabled instead. A user name identifies nobody and may be that of a restored user, so it is
/// not kept. The user's record comes last, so that a resumed restore that finds it has the others too.
pub fn records_of_ban(
    user: &Document,
    identities: &[Document],
    returning: &Returning,
    plan: &str,
) -> Vec<(&'static str, Document)> {
    let is_anonymous = user.get_bool("anonymous").unwrap_or(false);
    let own = identities
        .iter()
        .filter(|one| one.get("uid") == user.get("_id"))
        .filter(|one| is_anonymous || one.contains_key("provider_user_id"));
    let (mut kept, mut records) = (user.clone(), Vec::new());
    for identity in own {
        let Some(holder) = returning.get(identity.get_str("_id").unwrap_or_default()) else {
            records.push((IDENTITIES, identity.clone()));
            continue;
        };
        let mut holder = holder.clone();
        holder.insert("disabled", true);
        records.push((USERS, holder));
        for field in ["custom_id", "unionid"] {
            if kept.get(field) == identity.get("provider_user_id") {
                kept.remove(field);
            }
        }
    }
    if records.iter().any(|(collection, _)| *collection == IDENTITIES) {
        kept.insert(KEPT_BY, plan);
        kept.remove("username");
        // Restored documents under the openid may be another's, so the user takes it at the next sign-in, as after a link.
        // An anonymous user only shares it with that WeChat account's own user, and never links it.
        if !is_anonymous {
            kept.remove("openid");
        }
        records.push((USERS, kept));
    }
    records
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    #[test]
    fn a_returning_user_keeps_her_identity_and_gains_no_other() {
        let banned = doc! { "_id": "new", "disabled": true, "custom_id": "7" };
        let identities = [
            doc! { "_id": "custom:7", "uid": "new", "provider_user_id": "7" },
            doc! { "_id": "wechat:wx1:o-1", "uid": "new", "provider_user_id": "o-1" },
        ];
        let returning = Returning::from([("custom:7".to_owned(), doc! { "_id": "old" })]);
        let expected = [
            (USERS, doc! { "_id": "old", "disabled": true }),
            (IDENTITIES, identities[1].clone()),
            (USERS, doc! { "_id": "new", "disabled": true, KEPT_BY: "plan" }),
        ];
        assert_eq!(records_of_ban(&banned, &identities, &returning, "plan"), expected);
        assert_eq!(records_of_ban(&banned, &identities[..1], &returning, "plan"), expected[..1]);
    }
}
