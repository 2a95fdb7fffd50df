//! Tickets, which `auth.wsWebSign` issues and a socket's `LOGIN` presents to any node.

use serde::{Deserialize, Serialize};
use yunbase_base::call::{Caller, EndUser, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::signed_token::{Kind, TokenSigner};

/// Longest ticket that is looked at.
const TICKET_BYTES_MAX: usize = 4096;

#[derive(Serialize, Deserialize)]
struct Ticket {
    expires_at_ms: i64,
    holder: Holder,
}

#[derive(Serialize, Deserialize)]
enum Holder {
    Administrator(String),
    User(EndUser),
}

/// A ticket for `caller` in `env`.
pub(crate) fn issue(seal: &TokenSigner, env: &str, caller: &Caller, expires_at_ms: i64) -> Result<String, Failure> {
    let holder = match caller {
        Caller::Administrator { key_id } => Holder::Administrator(key_id.clone()),
        Caller::User(user) => Holder::User((**user).clone()),
        Caller::System => {
            let message = "watch tickets are not issued to the system caller";
            return Err(Failure::new(ErrorCode::SysErr, message, Retry::Never));
        }
    };
    let ticket = Ticket { expires_at_ms, holder };
    let payload = serde_json::to_vec(&ticket)
        .map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never))?;
    seal.seal(Kind::Ticket, env, &payload).ok_or_else(|| {
        let message = "this node has not loaded the cluster metadata yet; retry later";
        Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
    })
}

/// The holder of a ticket for `env` that is valid at `now_ms`.
pub(crate) fn check(seal: &TokenSigner, env: &str, text: &str, now_ms: i64) -> Result<Caller, Failure> {
    if text.is_empty() {
        let message = "LOGIN has no signStr; call auth.wsWebSign to get one";
        return Err(Failure::new(ErrorCode::SignParamInvalid, message, Retry::Never));
    }
    let invalid = || {
        let message = "signStr was not issued for this environment; call auth.wsWebSign to get a new one";
        Failure::new(ErrorCode::SignInvalidError, message, Retry::Never)
    };
    if text.len() > TICKET_BYTES_MAX {
        return Err(invalid());
    }
    let payload = seal.open(Kind::Ticket, env, text).ok_or_else(invalid)?;
    let ticket: Ticket = serde_json::from_slice(&payload).map_err(|_| invalid())?;
    if now_ms >= ticket.expires_at_ms {
        let message = "signStr expired; call auth.wsWebSign to get a new one";
        return Err(Failure::new(ErrorCode::SignExpiredError, message, Retry::Never));
    }
    Ok(match ticket.holder {
        Holder::Administrator(key_id) => Caller::Administrator { key_id },
        Holder::User(user) => Caller::User(user.into()),
    })
}

#[cfg(test)]
mod tests {
    use yunbase_base::call::LoginType;

    use super::*;

    #[test]
    fn tickets_say_who_holds_them_until_they_expire() {
        let seal = TokenSigner::fixed([1; 32]);
        let user = Caller::User(
            EndUser { uid: "ann".into(), openid: "o".into(), login_type: LoginType::Email, session: "s".into() }.into(),
        );
        let key = Caller::Administrator { key_id: "AK".into() };
        for caller in [user, key] {
            let ticket = issue(&seal, "demo", &caller, 100).unwrap();
            assert_eq!(check(&seal, "demo", &ticket, 99).unwrap(), caller);
            let code = |env: &str, text: &str, now_ms| check(&seal, env, text, now_ms).unwrap_err().code.into_owned();
            assert_eq!(code("demo", &ticket, 100), "SIGN_EXPIRED_ERROR");
            assert_eq!(code("other", &ticket, 99), "SIGN_INVALID_ERROR");
            assert_eq!(code("demo", "x", 99), "SIGN_INVALID_ERROR");
            assert_eq!(code("demo", "", 99), "SIGN_PARAM_INVALID");
        }
        assert!(issue(&seal, "demo", &Caller::System, 100).is_err());
    }
}
