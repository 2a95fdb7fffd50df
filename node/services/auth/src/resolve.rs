//! Finds the user whom an operator names by any id.
//!
//! Users choose some of their ids, so one text can belong to several users. It is then refused, never guessed.

use bson::doc;

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{USERS, UserRecord};
use crate::store::{Scope, Search};
use crate::users::Identity;

/// The most users that one lookup returns. Few can share an id.
const MATCHES_MAX: u64 = 20;

impl Auth {
    /// The user with this uid, user name, e-mail address, phone number, openid, unionid or custom id.
    ///
    /// Fails with [`Reason::UserNotFound`] if there is none, and with [`Reason::FailedPrecondition`] if there are several.
    /// A uid is never ambiguous.
    pub async fn resolve_user(&self, scope: &Scope, id: &str) -> AuthResult<UserRecord> {
        let mut found = self.users_known_as(scope, id).await?;
        if found.len() > 1 {
            let users: Vec<String> =
                found.iter().map(|(user, kind)| format!("the {kind} of user {}", user.uid)).collect();
            let message = format!("`{id:.64}` is ambiguous: it is {}; specify the user by uid", users.join(" and "));
            return Err(AuthError::new(Reason::FailedPrecondition, message));
        }
        let (user, _) = found.pop().ok_or_else(|| {
            let message = format!("no user has the id, openid, name or address `{id:.64}`; see `yunbase user list`");
            AuthError::new(Reason::UserNotFound, message)
        })?;
        Ok(user)
    }

    /// Each user who has `id`, with the kind of id that it is for that user.
    pub(crate) async fn users_known_as(&self, scope: &Scope, id: &str) -> AuthResult<Vec<(UserRecord, &'static str)>> {
        if let Some(user) = self.user(scope, id).await? {
            return Ok(vec![(user, "uid")]);
        }
        let mut matches = Vec::new();
        for (identity, kind) in self.identities_named(scope, id).await? {
            matches.extend(self.user_by(scope, &identity).await?.map(|user| (user, kind)));
        }
        // An anonymous user can have an openid that signs in another user, or nobody.
        for field in ["openid", "unionid"] {
            let search = Search { filter: doc! { field: id }, limit: MATCHES_MAX, ..Search::default() };
            let users: Vec<UserRecord> = self.store.find(scope, USERS, search).await?;
            matches.extend(users.into_iter().map(|user| (user, field)));
        }
        let mut seen = std::collections::HashSet::new();
        matches.retain(|(user, _)| seen.insert(user.uid.clone()));
        Ok(matches)
    }

    /// The identities that `id` could stand for.
    pub(crate) async fn identities_named(&self, scope: &Scope, id: &str) -> AuthResult<Vec<(Identity, &'static str)>> {
        let typed = match Identity::typed(id) {
            contact @ Identity::Contact(_) => (contact, "address"),
            name => (name, "user name"),
        };
        // The appid is no part of this identity's id.
        let union = Identity::Unionid { appid: String::new(), unionid: id.to_owned() };
        let mut identities = vec![typed, (Identity::Custom(id.to_owned()), "custom id"), (union, "unionid")];
        for appid in self.appids(scope).await? {
            let openid = Identity::Openid { appid, openid: id.to_owned() };
            identities.push((openid, "openid"));
        }
        Ok(identities)
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::Contact;
    use crate::testing::auth_node;

    #[tokio::test]
    async fn every_id_finds_its_user_unless_another_has_it_too() {
        let auth = auth_node(&Fixture::new());
        let scope = auth.at(ENV);
        auth.set_wechat(&scope, "wx1", "secret", "").await.unwrap();
        let alice = auth.newcomer(ENV, "alice").await.sub;
        let bobby = auth.newcomer(ENV, "bobby").await.sub;
        let (appid, openid, unionid) = ("wx1".to_owned(), "o-1".to_owned(), "u-1".to_owned());
        for identity in [
            Identity::Contact(Contact::parse("ann@example.com").unwrap()),
            Identity::Contact(Contact::parse("13800000001").unwrap()),
            Identity::Custom("crm-7".to_owned()),
            Identity::Custom("bobby".to_owned()),
            Identity::Custom(bobby.clone()),
            Identity::Openid { appid: appid.clone(), openid },
            Identity::Unionid { appid, unionid },
        ] {
            assert!(auth.claim(&scope, &identity, &alice).await.unwrap());
        }
        let addresses = ["Ann@example.com", "+86 138-0000-0001"];
        for id in [&*alice, "ALICE", "crm-7", "o-1", "u-1"].iter().chain(&addresses) {
            let found = auth.resolve_user(&scope, id).await.unwrap();
            assert_eq!(found.uid, alice, "{id}");
        }
        assert_eq!(auth.resolve_user(&scope, &bobby).await.unwrap().uid, bobby);

        let error = auth.resolve_user(&scope, "bobby").await.unwrap_err();
        let expected = format!(
            "`bobby` is ambiguous: it is the user name of user {bobby} and the custom id of user {alice}; specify the user by uid"
        );
        assert_eq!(error, AuthError::new(Reason::FailedPrecondition, expected));
        for id in ["nobody", "", &"x".repeat(5000)] {
            let error = auth.resolve_user(&scope, id).await.unwrap_err();
            assert_eq!(error.reason, Reason::UserNotFound);
        }
    }
}
