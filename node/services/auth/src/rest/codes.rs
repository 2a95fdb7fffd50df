//! Endpoints that send and verify codes, and that take a verified address.

use serde_json::{Value, json};

use super::request::{Request, answer};
use crate::codes::{CODE_MINUTES, Target};
use crate::contact::Contact;
use crate::error::{AuthError, AuthResult};
use crate::records::Profile;
use crate::{Auth, Reason};

/// The address that a request names, if any.
pub(super) fn contact(request: &Request) -> AuthResult<Option<Contact>> {
    let phone = request.text("phone_number")?.or(request.text("phone")?);
    match (request.text("email")?, phone) {
        (Some(_), Some(_)) => Err(AuthError::argument("give either an e-mail address or a phone number, not both")),
        (Some(email), None) => Contact::email(email).map(Some),
        (None, phone) => phone.map(Contact::phone).transpose(),
    }
}

pub(super) fn required_contact(request: &Request) -> AuthResult<Contact> {
    contact(request)?.ok_or_else(|| AuthError::argument("`email` or `phone_number` is missing"))
}

pub(super) async fn send(auth: &Auth, request: &Request) -> AuthResult<Value> {
    if request.text("email_redirect_to")?.is_some() {
        let message = "sign-in links (`emailRedirectTo`) are not supported; use a code";
        return Err(AuthError::new(Reason::Unimplemented, message));
    }
    let target = match request.text("target")? {
        None | Some("ANY") => Target::Any,
        Some("USER") => Target::User,
        Some("NOT_USER") => Target::NotUser,
        Some("CUR_USER") => Target::Caller,
        Some(_) => {
            return Err(AuthError::argument("`target` must be ANY, USER, NOT_USER or CUR_USER"));
        }
    };
    // A page whose session has ended may still send its token.
    let caller = request.caller(auth).await.ok();
    let uid = caller.as_ref().map(|user| &*user.uid);
    let sent = auth.send_code(&request.scope, &required_contact(request)?, target, uid).await?;
    Ok(json!({ "verification_id": sent.id, "is_user": sent.is_user, "expires_in": sent.expires_in_s }))
}

pub(super) async fn verify(auth: &Auth, request: &Request) -> AuthResult<Value> {
    let (id, code) = (request.required("verification_id")?, request.required("verification_code")?);
    let token = auth.verify_code(&request.scope, id, code).await?;
    Ok(json!({ "verification_token": token, "expires_in": CODE_MINUTES * 60 }))
}

pub(super) async fn sign_up(auth: &Auth, request: &Request, contact: &Contact) -> AuthResult<Value> {
    let Some(token) = request.text("verification_token")? else {
        // A missing sender is the first thing to fix.
        auth.sender(&request.scope, contact).await?;
        let message = "an address must be verified first; request a code from /auth/v1/verification";
        return Err(AuthError::new(Reason::InvalidVerificationCode, message));
    };
    if request.text("provider_token")?.is_some() {
        let message = "`provider_token` cannot be combined with an address; sign up first, then bind the provider";
        return Err(AuthError::new(Reason::Unimplemented, message));
    }
    let mut profile: Profile = request.members()?;
    profile.name = profile.name.or(request.text("nickname")?.map(str::to_owned));
    profile.picture = profile.picture.or(request.text("avatar_url")?.map(str::to_owned));
    let account = (request.text("username")?, request.text("password")?, &profile);
    let anonymous = request.text("anonymous_token")?;
    answer(&auth.sign_up_with_code(&request.scope, (contact, token), account, anonymous).await?)
}

pub(super) async fn reset(auth: &Auth, request: &Request) -> AuthResult<Value> {
    let proof = (&required_contact(request)?, request.required("verification_token")?);
    auth.reset_with_code(&request.scope, proof, request.required("new_password")?).await?;
    Ok(json!({}))
}
