//! Changes of a user's addresses, and what makes an unwanted one reversible: a notice, a record of the former address, and an
//! operator's right to set any.

mod service;

use bson::doc;
use futures::future::join_all;
use yunbase_base::audit::record::Act;

pub use self::service::grpc_routes;
use crate::Auth;
use crate::contact::{Contact, EMAIL_PREFIX, PHONE_PREFIX};
use crate::error::{AuthError, AuthResult, Reason};
use crate::owners::UNSETTLED;
use crate::records::{IDENTITIES, IdentityRecord, UserRecord};
use crate::store::{PAGE_MAX, Scope, Search, with_prefix};
use crate::users::Identity;

/// Begins the id of a record among the user's identities, followed by `ADDRESS:UID`. It signs nobody in.
const FORMER_PREFIX: &str = "former_address:";
/// How long a former address is kept.
const FORMER_LIFE_MS: i64 = 30 * 86_400_000;
/// The most former addresses of one user. The oldest stay, so that more changes cannot hide the first.
const FORMER_MAX: usize = 10;

fn former_id(contact: &Contact, uid: &str) -> String {
    format!("{FORMER_PREFIX}{contact}:{uid}")
}

/// The addresses that sign the user in, each with the time since when.
pub(crate) fn present(identities: &[IdentityRecord]) -> Vec<(Contact, i64)> {
    let is_address = |one: &&IdentityRecord| one.id.starts_with(EMAIL_PREFIX) || one.id.starts_with(PHONE_PREFIX);
    let addresses = identities.iter().filter(is_address).filter_map(|one| {
        let contact = Contact::parse(one.provider_user_id.as_deref()?).ok()?;
        Some((contact, one.created_at_ms))
    });
    addresses.collect()
}

/// The WeChat accounts and custom ids that sign the user in. Whoever takes over an account can add one.
fn links(identities: &[IdentityRecord]) -> impl Iterator<Item = &IdentityRecord> {
    identities.iter().filter(|one| one.provider.is_some())
}

/// The addresses that were replaced, each with the time of that.
fn former(identities: &[IdentityRecord]) -> Vec<(&str, i64)> {
    let addresses = identities.iter().filter_map(|one| {
        let (address, _) = one.id.strip_prefix(FORMER_PREFIX)?.rsplit_once(':')?;
        Some((address, one.created_at_ms))
    });
    addresses.collect()
}

impl Auth {
    /// The addresses of a user, with the former ones that no other user has taken.
    pub async fn addresses_of(&self, scope: &Scope, uid: &str) -> AuthResult<Vec<Contact>> {
        let identities = self.identities(scope, uid).await?;
        let mut addresses: Vec<Contact> = present(&identities).into_iter().map(|(address, _)| address).collect();
        for (text, _) in former(&identities) {
            if let Ok(address) = Contact::parse(text)
                && self.user_by(scope, &Identity::Contact(address.clone())).await?.is_none()
            {
                addresses.push(address);
            }
        }
        Ok(addresses)
    }

    /// Makes `contact` the user's address of its kind. Returns the addresses that the user had before, or `None` if `contact`
    /// belongs to another user.
    pub(crate) async fn replace_address(
        &self,
        scope: &Scope,
        uid: &str,
        contact: &Contact,
    ) -> AuthResult<Option<Vec<Contact>>> {
        let identity = Identity::Contact(contact.clone());
        if !self.claim(scope, &identity, uid).await? {
            return Ok(None);
        }
        self.release(scope, &former_id(contact, uid), uid).await?;
        let identities = self.identities(scope, uid).await?;
        let has_room = former(&identities).len() < FORMER_MAX;
        let mut before: Vec<Contact> = present(&identities).into_iter().map(|(address, _)| address).collect();
        before.retain(|address| address != contact);
        for old in &before {
            if has_room && old.prefix() == contact.prefix() {
                let record = IdentityRecord {
                    id: former_id(old, uid),
                    uid: uid.to_owned(),
                    provider: None,
                    provider_user_id: None,
                    created_at_ms: scope.now_ms,
                };
                self.store.insert(scope, IDENTITIES, &record).await?;
            }
        }
        for old in &identities {
            if old.id.starts_with(contact.prefix()) && old.id != contact.id() {
                self.release(scope, &old.id, uid).await?;
            }
        }
        Ok(Some(before))
    }

    /// Records that the user has set `contact`, and tells the addresses that the user had `before`. The change stands even if
    /// a notice fails, because users also replace an address that no longer works.
    pub(crate) async fn announce_address(&self, scope: &Scope, uid: &str, contact: &Contact, before: &[Contact]) {
        let act = Act::new("user.set_address", uid).with(contact.channel());
        self.audit_own(scope, uid, act).await;
        let notices: Vec<_> = before.iter().map(|to| self.notify(scope, to)).collect();
        for (to, outcome) in before.iter().zip(join_all(notices).await) {
            if let Err(error) = outcome {
                tracing::warn!(env = scope.env, uid, channel = to.channel(), %error, "failed to send the notice of a changed address");
            }
        }
    }

    async fn notify(&self, scope: &Scope, to: &Contact) -> AuthResult<()> {
        match self.sender(scope, to).await? {
            Some((sender, _)) => sender.send_notice(scope, to).await,
            // A development cluster without a sender.
            None => {
                tracing::warn!("notice of a changed address for {to} in {}", scope.env);
                Ok(())
            }
        }
    }

    /// Gives the user an address without a code, and ends all sessions.
    async fn assign_address(&self, scope: &Scope, uid: &str, contact: &Contact) -> AuthResult<()> {
        if self.attach(scope, uid, contact).await?.is_none() {
            let message = format!(
                "the address belongs to another user; remove it there with `yunbase user address '{contact}' --remove '{contact}'`"
            );
            return Err(AuthError::new(Reason::AlreadyExists, message));
        }
        self.end_sessions(scope, uid, None).await.map(drop)
    }

    /// Unlinks the provider of the WeChat account or custom id `link`, and ends all sessions. `false` if the user has no such link.
    /// Unless it `leaves_data`, it refuses while the next user of the WeChat account would get any. The link [`UNSETTLED`]
    /// stands for the accounts that the user has unlinked, and that cannot have another user yet.
    pub(crate) async fn remove_link(
        &self,
        scope: &Scope,
        uid: &str,
        link: &str,
        leaves_data: bool,
    ) -> AuthResult<bool> {
        if link == UNSETTLED {
            let message = format!(
                "the user {uid:.64} has no unlink that holds a WeChat account; to unlink one, name it as `yunbase user address {uid:.64}` shows it"
            );
            let had_any = Box::pin(self.settle_unlinks_by(scope, uid, leaves_data)).await?;
            return had_any.then_some(true).ok_or_else(|| AuthError::new(Reason::NotFound, message));
        }
        let identities = self.identities(scope, uid).await?;
        let Some(named) = links(&identities).find(|one| one.id == link) else {
            return Ok(false);
        };
        let linked: Vec<_> = links(&identities).filter(|one| one.provider == named.provider).collect();
        let user = self.require_user(scope, uid).await?;
        let leftovers = match leaves_data {
            true => Vec::new(),
            false => Box::pin(self.leftovers(scope, &user, &linked)).await?,
        };
        if !leftovers.is_empty() {
            let message = format!(
                "nothing was unlinked, because the next user of the WeChat account would get what has its openid or unionid: {}; change or remove all such data, or accept that with `yunbase user address {uid} --remove {link} --leave-data`",
                leftovers.join(", ")
            );
            return Err(AuthError::new(Reason::FailedPrecondition, message));
        }
        self.unlink(scope, &user, &linked, None).await?;
        if leaves_data {
            self.leave_data_of(scope, uid).await?;
        }
        self.end_sessions(scope, uid, None).await.map(|_| true)
    }

    /// Takes an address away from the user, and ends all sessions.
    async fn remove_address(&self, scope: &Scope, uid: &str, contact: &Contact) -> AuthResult<()> {
        let ids: Vec<String> = std::iter::once(contact.id()).chain(contact.legacy_id()).collect();
        let filter = doc! { "_id": { "$in": ids }, "uid": uid };
        if self.store.remove(scope, IDENTITIES, filter, false).await? == 0 {
            let message = format!("the user does not have this address; see `yunbase user address {uid}`");
            return Err(AuthError::new(Reason::NotFound, message));
        }
        self.end_sessions(scope, uid, None).await.map(drop)
    }

    /// The users who have recently replaced the address `text`.
    pub(crate) async fn users_formerly_at(&self, scope: &Scope, text: &str) -> AuthResult<Vec<UserRecord>> {
        let Ok(contact) = Contact::parse(text) else {
            return Ok(Vec::new());
        };
        let search = Search {
            filter: doc! { "_id": with_prefix(&former_id(&contact, "")) },
            limit: PAGE_MAX,
            ..Search::default()
        };
        let records: Vec<IdentityRecord> = self.store.find(scope, IDENTITIES, search).await?;
        let mut users = Vec::new();
        for record in records {
            users.extend(self.user(scope, &record.uid).await?);
        }
        Ok(users)
    }

    pub(crate) async fn forget_former_addresses(&self, scope: &Scope) -> AuthResult<()> {
        let old = doc! {
            "_id": with_prefix(FORMER_PREFIX), "created_at_ms": { "$lte": scope.now_ms - FORMER_LIFE_MS },
        };
        self.store.remove(scope, IDENTITIES, old, true).await?;
        Ok(())
    }
}
