//! Codes that confirm a session. js-sdk sends the new password in a later request, so the used code is kept until then.

use bson::{Document, doc};

use super::{CODES, Code, by_token, invalid_token};
use crate::error::AuthResult;
use crate::store::Scope;
use crate::{Auth, addresses, passwords};

/// Replaces the hash of a used token. No token has this hash.
const SPENT: &str = "spent";

impl Auth {
    /// Matches the codes for the addresses of a user.
    async fn codes_of(&self, scope: &Scope, uid: &str) -> AuthResult<Document> {
        let own = addresses::present(&self.identities(scope, uid).await?);
        let ids: Vec<String> = own.iter().map(|(contact, _)| contact.id()).collect();
        Ok(doc! { "contact": { "$in": ids } })
    }

    /// Uses up `token`, if it proves an address of the user.
    pub(crate) async fn prove_own_contact(
        &self,
        scope: &Scope,
        (uid, session): (&str, &str),
        token: &str,
    ) -> AuthResult<()> {
        let mut filter = by_token(scope, token);
        filter.extend(self.codes_of(scope, uid).await?);
        let spend = doc! { "$set": { "token_hash": SPENT, "asked_by": "", "reopened": false, "session": session } };
        let code: Option<Code> = self.store.update(scope, CODES, filter, spend).await?;
        code.map(drop).ok_or_else(invalid_token)
    }

    /// Sets the password of a signed-in user. If it is not acceptable, the code that confirmed the session can be verified again.
    pub(crate) async fn set_own_password(
        &self,
        scope: &Scope,
        (uid, session): (&str, &str),
        password: &str,
    ) -> AuthResult<()> {
        let mut used = self.codes_of(scope, uid).await?;
        used.extend(doc! { "session": session, "token_hash": SPENT });
        if let Err(error) = passwords::check_new(password, &self.limits) {
            self.store.set_all(scope, CODES, used, doc! { "reopened": true }).await?;
            return Err(error);
        }
        self.store.remove(scope, CODES, used, true).await?;
        self.set_password(scope, uid, password, Some(session)).await
    }
}
