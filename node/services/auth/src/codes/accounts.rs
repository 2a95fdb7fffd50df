//! What a verified address does: it signs up, signs in, resets a password, and joins an account.
//!
//! A user has at most one e-mail address and one phone number. They are identities and nothing else, so each has one owner.

use bson::doc;
use yunbase_base::call::LoginType;
use yunbase_base::policy::names;

use crate::contact::{Contact, EMAIL_PREFIX, PHONE_PREFIX};
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{IDENTITIES, IdentityRecord, Profile, UserRecord};
use crate::sessions::{Credentials, SignIn, blocked};
use crate::store::{PAGE_MAX, Scope, Search, with_prefix};
use crate::users::{Identity, check_username, no_user};
use crate::{Auth, passwords};

pub(super) fn taken() -> AuthError {
    AuthError::new(Reason::AlreadyExists, "the address belongs to another user; sign in with it instead")
}

/// The address among `identities` whose id begins with `prefix`.
pub(crate) fn contact_of<'a>(identities: &'a [IdentityRecord], prefix: &str) -> Option<&'a str> {
    let identity = identities.iter().find(|one| one.id.starts_with(prefix))?;
    identity.provider_user_id.as_deref()
}

fn method_of(contact: &Contact) -> LoginType {
    match contact {
        Contact::Email(_) => LoginType::Email,
        Contact::Phone { .. } => LoginType::Phone,
    }
}

impl Auth {
    /// The owner of the address that `token` proves.
    async fn proven_user(&self, scope: &Scope, contact: &Contact, token: &str) -> AuthResult<UserRecord> {
        self.require_enabled(scope, names::CODE)?;
        self.spend_token(scope, token, contact).await?;
        let user = self.user_by(scope, &Identity::Contact(contact.clone())).await?;
        match user.ok_or_else(no_user)? {
            user if user.disabled => Err(blocked()),
            user => Ok(user),
        }
    }

    pub(crate) async fn sign_in_with_code(
        &self,
        scope: &Scope,
        contact: &Contact,
        token: &str,
    ) -> AuthResult<Credentials> {
        let user = self.proven_user(scope, contact, token).await?;
        self.begin_session(scope, &user, SignIn::by(method_of(contact))).await
    }

    /// Validates what a request sets for the user `uid`, or for a new user. A mistake in it must not cost the code.
    pub(crate) async fn check_account(
        &self,
        scope: &Scope,
        uid: Option<&str>,
        (username, password, profile): (Option<&str>, Option<&str>, &Profile),
    ) -> AuthResult<()> {
        self.profile_changes(profile)?;
        if let Some(password) = password {
            passwords::check_new(password, &self.limits)?;
        }
        let Some(name) = username else {
            return Ok(());
        };
        check_username(name, &self.limits)?;
        match self.user_by(scope, &Identity::Name(name.to_owned())).await? {
            Some(owner) if Some(&*owner.uid) != uid => {
                Err(AuthError::new(Reason::AlreadyExists, "the user name is already taken; choose another"))
            }
            _ => Ok(()),
        }
    }

    /// Creates the user of an address. With the access token of an anonymous user, that user gets the address instead.
    pub(crate) async fn sign_up_with_code(
        &self,
        scope: &Scope,
        (contact, token): (&Contact, &str),
        (username, password, profile): (Option<&str>, Option<&str>, &Profile),
        anonymous_token: Option<&str>,
    ) -> AuthResult<Credentials> {
        self.require_enabled(scope, names::CODE)?;
        self.require_enabled(scope, names::CODE_SIGN_UP)?;
        if let Err(mut error) = self.check_account(scope, None, (username, password, profile)).await {
            self.keep_code(scope, token).await?;
            error.message.push_str("; sign up again with the same verification code");
            return Err(error);
        }
        let anonymous = match anonymous_token {
            Some(token) => Some(self.anonymous_user_of(scope, token).await?),
            None => None,
        };
        self.spend_token(scope, token, contact).await?;
        let user = match anonymous {
            Some(user) => {
                let attached = self.attach(scope, &user.uid, contact).await?;
                attached.map(|_| user).ok_or_else(taken)?
            }
            None => {
                let (user, identity) = (self.new_user(scope, method_of(contact)), Identity::Contact(contact.clone()));
                self.add_user(scope, &user, &identity).await?.ok_or_else(taken)?
            }
        };
        if let Some(password) = password {
            self.set_password(scope, &user.uid, password, None).await?;
        }
        if let Some(name) = username {
            self.rename_user(scope, &user, name).await?;
        }
        let user = self.edit_profile(scope, &user.uid, profile).await?;
        self.begin_session(scope, &user, SignIn::by(method_of(contact))).await
    }

    /// Sets the password of an address's owner, and ends all their sessions.
    pub(crate) async fn reset_with_code(
        &self,
        scope: &Scope,
        (contact, token): (&Contact, &str),
        password: &str,
    ) -> AuthResult<()> {
        if let Err(error) = passwords::check_new(password, &self.limits) {
            self.reopen_code(scope, token).await?;
            return Err(error);
        }
        let user = self.proven_user(scope, contact, token).await?;
        self.set_password(scope, &user.uid, password, None).await
    }

    /// Gives the user a new address that `token` proves, or else that the user has just verified. The change must be
    /// [authorized](Self::authorize_change).
    pub(crate) async fn change_contact(
        &self,
        scope: &Scope,
        uid: &str,
        contact: &Contact,
        token: Option<&str>,
    ) -> AuthResult<()> {
        match token {
            Some(token) => self.spend_token(scope, token, contact).await?,
            None => self.spend_own_code(scope, uid, contact).await?,
        }
        let before = self.attach(scope, uid, contact).await?.ok_or_else(taken)?;
        self.announce_address(scope, uid, contact, &before).await;
        Ok(())
    }

    /// Like [`Self::replace_address`], and ends the user's anonymity.
    pub(crate) async fn attach(&self, scope: &Scope, uid: &str, contact: &Contact) -> AuthResult<Option<Vec<Contact>>> {
        let Some(before) = self.replace_address(scope, uid, contact).await? else {
            return Ok(None);
        };
        self.change_user(scope, uid, doc! { "anonymous": false }).await?;
        self.change_method(scope, uid, LoginType::Anonymous, method_of(contact)).await?;
        self.forget_devices(scope, uid).await?;
        Ok(Some(before))
    }

    /// Whether `contact` is an address of the user.
    pub(crate) async fn has_contact(&self, scope: &Scope, uid: &str, contact: &Contact) -> AuthResult<bool> {
        let owner = self.user_by(scope, &Identity::Contact(contact.clone())).await?;
        Ok(owner.is_some_and(|owner| owner.uid == uid))
    }

    /// Gives a WeChat user the number that WeChat has confirmed, unless the user has one, or the number has an owner.
    pub(crate) async fn adopt_phone(&self, scope: &Scope, uid: &str, phone: Contact) -> AuthResult<()> {
        if contact_of(&self.identities(scope, uid).await?, PHONE_PREFIX).is_none() {
            self.claim(scope, &Identity::Contact(phone), uid).await?;
        }
        Ok(())
    }

    /// Puts an address in the place of a missing user name, for lists.
    pub(crate) async fn name_by_contact(&self, scope: &Scope, users: &mut [UserRecord]) -> AuthResult<()> {
        let nameless = users.iter().filter(|user| user.username.is_none());
        let uids: Vec<String> = nameless.map(|user| user.uid.clone()).collect();
        let identities = self.contact_identities(scope, &uids).await?;
        for user in users.iter_mut().filter(|user| user.username.is_none()) {
            let own = identities.iter().find(|identity| identity.uid == user.uid);
            user.username = own.and_then(|identity| identity.provider_user_id.clone());
        }
        Ok(())
    }

    /// The identities of these users that are addresses.
    pub(crate) async fn contact_identities(&self, scope: &Scope, uids: &[String]) -> AuthResult<Vec<IdentityRecord>> {
        let kinds = [EMAIL_PREFIX, PHONE_PREFIX].map(|prefix| doc! { "_id": with_prefix(prefix) });
        let mut identities = Vec::new();
        // One page must hold both addresses of every user.
        for uids in uids.chunks(PAGE_MAX as usize / 3) {
            let search = Search {
                filter: doc! { "uid": { "$in": uids }, "$or": kinds.to_vec() },
                limit: PAGE_MAX,
                ..Default::default()
            };
            identities.append(&mut self.store.find(scope, IDENTITIES, search).await?);
        }
        Ok(identities)
    }
}
