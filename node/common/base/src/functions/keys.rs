//! Keys for the SDK inside functions. Each call has its own key, which grants access to its environment for the maximum
//! duration of the call.
//!
//! Nothing is written down. The public part is a signed token that states the key's scope and the user that the function runs
//! for, and the secret is derived from it. Any node can therefore verify a key issued by another, and the user is
//! propagated when one function calls another. The node that runs a call also keeps its key in memory, which saves it
//! verifying and parsing the key for each request.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::history::{Cause, word};

use crate::call::{EndUser, KeyDirectory as _, SecretKey};
use crate::cluster::map::SharedMap;
use crate::signed_token::{Kind, TokenSigner};

/// Distinguishes these keys from all others.
const PREFIX: &str = "fn-";
/// Longest public half that is looked at.
const ID_BYTES_MAX: usize = 4096;

const CALL_ID_BYTES_MAX: usize = 256;
const TYPICAL_PAYLOAD_BYTES: usize = 512;
/// Most bytes of method names in one key. With the rest of the key, encoded, they stay below [`ID_BYTES_MAX`].
pub const OPENAPI_BYTES_MAX: usize = 2000;

/// What a key opens, and for whom.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Right {
    /// The environment.
    #[serde(rename = "e")]
    pub env: String,
    /// Until when, in milliseconds since 1970.
    #[serde(rename = "t")]
    pub until_ms: i64,
    /// Functions that called one another to get here, this one included.
    #[serde(rename = "d")]
    pub depth: u8,
    /// The user that the function runs for, if one.
    #[serde(rename = "u", default, skip_serializing_if = "Option::is_none")]
    pub user: Option<EndUser>,
}

/// Everything that a key states about the call that it was issued for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// What the key opens.
    #[serde(flatten)]
    pub right: Right,
    /// What started the chain of calls, as `getWXContext().SOURCE` names it.
    #[serde(rename = "s", default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// The methods of `cloud.openapi` that the function may call.
    #[serde(rename = "o", default, skip_serializing_if = "Vec::is_empty")]
    pub openapi: Vec<String>,
    /// The notice or the change that the call's writes go back to.
    #[serde(rename = "k", default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
}

/// The payload of a key, which a later environment of the same name does not accept.
#[derive(Serialize, Deserialize)]
struct Payload<T> {
    #[serde(flatten)]
    content: T,
    /// When the environment was created.
    #[serde(rename = "ec", skip_serializing_if = "Option::is_none")]
    env_created_at_ms: Option<i64>,
    /// The request id of the call, for traces.
    #[serde(rename = "c", skip_serializing_if = "Option::is_none")]
    call_id: Option<String>,
    /// Makes the keys of two calls differ, although a client may give both the same request id.
    #[serde(rename = "r", default)]
    nonce: u32,
    /// The function that holds the key, for the `callers` of those that it calls.
    #[serde(rename = "f", skip_serializing_if = "Option::is_none")]
    function: Option<String>,
    /// When the call arrived, before it waited for an instance.
    #[serde(rename = "i", skip_serializing_if = "Option::is_none")]
    issued_at_ms: Option<i64>,
}

/// The call that holds a key.
pub struct KeyHolder {
    /// What the key opens, and for whom.
    pub right: Right,
    /// The request id of the call.
    pub call_id: Option<String>,
    /// The function; empty if the key was issued to none.
    pub function: String,
    /// When the call arrived.
    pub issued_at_ms: Option<i64>,
    /// As in [`Grant`].
    pub cause: Option<Cause>,
}

/// A key as a function gets it.
pub struct IssuedKey {
    /// The key id.
    pub id: String,
    /// The secret key.
    pub secret: String,
}

/// Records that a call has returned, and has therefore stored what its requests gave it.
pub struct Receipt {
    /// Tells the call from all others.
    pub id: String,
    /// One for each refund of the call, so its time limit bounds them.
    writes: Mutex<Vec<BoxFuture<'static, ()>>>,
}

impl Receipt {
    fn new() -> Arc<Self> {
        Arc::new(Self { id: format!("{:032x}", rand::random::<u128>()), writes: Mutex::default() })
    }

    /// Runs `write` if the call returns, before its caller gets the result. It never runs if the call fails or its node dies.
    pub fn add(&self, write: BoxFuture<'static, ()>) {
        self.writes.lock().push(write);
    }

    /// Makes the writes, now that the call has returned.
    pub async fn give(&self) {
        let writes = std::mem::take(&mut *self.writes.lock());
        join_all(writes).await;
    }
}

/// A genuine key.
struct Opened {
    payload: Payload<Grant>,
    secret: String,
    /// The [`word`] of the request id of the call that has made this one.
    parent: OnceLock<u64>,
    receipt: OnceLock<Arc<Receipt>>,
}

impl Opened {
    fn new(payload: Payload<Grant>, secret: String) -> Arc<Self> {
        Arc::new(Self { payload, secret, parent: OnceLock::new(), receipt: OnceLock::new() })
    }

    fn is_parent_of(&self, child: &Self) -> bool {
        let (own, other) = (&self.payload.content.right, &child.payload.content.right);
        own.env == other.env
            && own.depth < other.depth
            && child.parent.get().is_some_and(|parent| self.payload.call_id.as_deref().map(word) == Some(*parent))
    }
}

/// The keys of the calls that are in progress on this node, by id. The limits on calls bound it.
#[derive(Clone, Default)]
pub(crate) struct KeysInUse(Arc<Mutex<HashMap<Arc<str>, Arc<Opened>>>>);

/// The key of a call in progress. Work that outlasts the call can still use the key, which is then verified.
pub struct KeyInUse {
    all: KeysInUse,
    id: Arc<str>,
    opened: Arc<Opened>,
}

impl KeyInUse {
    /// Notes which call has made this one, by the [`word`] of its request id.
    pub fn set_parent(&self, parent: u64) {
        self.opened.parent.get_or_init(|| parent);
    }

    /// What must be given if the call returns.
    pub fn receipt(&self) -> Option<&Arc<Receipt>> {
        self.opened.receipt.get()
    }
}

impl Drop for KeyInUse {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.id);
    }
}

/// Gives out keys and knows them again.
#[derive(Clone)]
pub struct FunctionKeys {
    seal: TokenSigner,
    map: SharedMap,
}

impl FunctionKeys {
    /// Keys of the cluster whose map this is.
    pub fn of_cluster(map: SharedMap) -> Self {
        Self { seal: TokenSigner::of_cluster(map.clone()), map }
    }

    /// Signs with `key` instead of the cluster's key.
    #[cfg(any(test, feature = "testing"))]
    pub fn fixed(key: [u8; 32]) -> Self {
        Self { seal: TokenSigner::fixed(key), map: SharedMap::default() }
    }

    /// A key with this right; `None` until the node knows its cluster.
    pub fn issue(&self, right: &Right) -> Option<IssuedKey> {
        self.issue_grant(&Grant { right: right.clone(), source: String::new(), openapi: Vec::new(), cause: None })
    }

    /// A key with this grant; `None` until the node knows its cluster.
    pub fn issue_grant(&self, grant: &Grant) -> Option<IssuedKey> {
        self.issue_for_call(grant, None)
    }

    /// Like [`Self::issue_grant`]. Requests with the key are traced as part of the call with the request id `call_id`.
    pub fn issue_for_call(&self, grant: &Grant, call_id: Option<&str>) -> Option<IssuedKey> {
        self.issue_to(None, grant, call_id)
    }

    /// Like [`Self::issue_for_call`]. Calls with the key count as those of `function`.
    pub fn issue_to(&self, function: Option<&str>, grant: &Grant, call_id: Option<&str>) -> Option<IssuedKey> {
        self.seal(&self.payload_for(function, grant, call_id))
    }

    /// Like [`Self::issue_to`]. This node looks the key up instead of verifying it, until the [`KeyInUse`] is dropped.
    pub fn issue_in_use(&self, function: &str, grant: Grant, call_id: &str) -> Option<(IssuedKey, KeyInUse)> {
        let payload = self.payload_for(Some(function), grant, Some(call_id));
        let key = self.seal(&payload)?;
        let (id, secret) = (Arc::<str>::from(&*key.id), key.secret.clone());
        let all = self.map.keys_in_use().clone();
        let opened = Opened::new(payload, secret);
        all.0.lock().insert(id.clone(), opened.clone());
        Some((key, KeyInUse { all, id, opened }))
    }

    /// The receipt of the call with this key or, if that is nested, of the first call of its chain. `None` if this node cannot see that
    /// call return, because it runs elsewhere, has ended, or is a request to the server of an HTTP function.
    pub fn request_receipt(&self, id: &str) -> Option<Arc<Receipt>> {
        let all = self.map.keys_in_use().0.lock();
        let mut first = all.get(id)?;
        while let Some(parent) = all.values().find(|other| other.is_parent_of(first)) {
            first = parent;
        }
        (first.payload.content.right.depth <= 1).then(|| first.receipt.get_or_init(Receipt::new).clone())
    }

    fn payload_for<T: Borrow<Grant>>(&self, function: Option<&str>, grant: T, call_id: Option<&str>) -> Payload<T> {
        Payload {
            nonce: rand::random(),
            function: function.map(str::to_owned),
            issued_at_ms: function.map(|_| crate::clock::now_ms()),
            // A longer id could make the key too long.
            call_id: call_id.filter(|id| id.len() <= CALL_ID_BYTES_MAX).map(str::to_owned),
            env_created_at_ms: self.map.env_created_at_ms(&grant.borrow().right.env),
            content: grant,
        }
    }

    fn seal(&self, payload: &Payload<impl Serialize>) -> Option<IssuedKey> {
        let mut text = Vec::with_capacity(TYPICAL_PAYLOAD_BYTES);
        serde_json::to_writer(&mut text, payload).ok()?;
        let sealed = self.seal.seal(Kind::FunctionKey, "", &text)?;
        Some(IssuedKey { id: [PREFIX, &sealed].concat(), secret: self.secret(&text)? })
    }

    /// Derived with a different environment name than the signed token, so that neither reveals the other.
    fn secret(&self, payload: &[u8]) -> Option<String> {
        self.seal.key(Kind::FunctionKey, "secret", payload).map(hex::encode)
    }

    /// What a key's public half says, if it was given out here or on another node; whether its time has come is for the caller
    /// to look.
    pub fn right_of(&self, id: &str) -> Option<Right> {
        Some(self.open(id)?.payload.content.right.clone())
    }

    /// Like [`Self::right_of`], but returns all that the key states.
    pub fn grant_of(&self, id: &str) -> Option<Grant> {
        Some(self.open(id)?.payload.content.clone())
    }

    /// The request id of the call that a key was issued for.
    pub fn call_of(&self, id: &str) -> Option<String> {
        self.open(id)?.payload.call_id.clone()
    }

    /// The function that a key was issued to.
    pub fn function_of(&self, id: &str) -> Option<String> {
        self.open(id)?.payload.function.clone()
    }

    /// The call that a key was issued for.
    pub fn holder_of(&self, id: &str) -> Option<KeyHolder> {
        let opened = self.open(id)?;
        let payload = &opened.payload;
        Some(KeyHolder {
            right: payload.content.right.clone(),
            call_id: payload.call_id.clone(),
            function: payload.function.clone().unwrap_or_default(),
            issued_at_ms: payload.issued_at_ms,
            cause: payload.content.cause,
        })
    }

    /// Whether `id` has the form of a function's key.
    pub fn is_id(id: &str) -> bool {
        id.starts_with(PREFIX)
    }

    fn open(&self, id: &str) -> Option<Arc<Opened>> {
        let sealed = id.strip_prefix(PREFIX).filter(|_| id.len() <= ID_BYTES_MAX)?;
        if let Some(in_use) = self.map.keys_in_use().0.lock().get(id) {
            return Some(in_use.clone());
        }
        let text = self.seal.open(Kind::FunctionKey, "", sealed)?;
        Some(Opened::new(serde_json::from_slice(&text).ok()?, self.secret(&text)?))
    }

    /// The key with this public half.
    pub fn find(&self, id: &str) -> Option<SecretKey> {
        let opened = self.open(id)?;
        let (right, created_ms) = (&opened.payload.content.right, opened.payload.env_created_at_ms);
        if created_ms.is_some() && created_ms != self.map.env_created_at_ms(&right.env) {
            return None;
        }
        Some(SecretKey {
            id: id.to_owned(),
            secret: opened.secret.clone(),
            env: Some(right.env.clone()),
            session_token: None,
            expires_at_ms: Some(right.until_ms),
            is_read_only: false,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::LoginType;

    fn right(uid: &str) -> Right {
        Right {
            env: "demo".into(),
            until_ms: 5_000,
            depth: 1,
            user: Some(EndUser {
                uid: uid.into(),
                openid: "o".into(),
                login_type: LoginType::Wechat,
                session: "s".into(),
            }),
        }
    }

    #[test]
    fn a_key_is_known_again_with_its_user_until_its_end() {
        let keys = FunctionKeys::fixed([1; 32]);
        let issued = keys.issue(&right("ann")).expect("issued");
        assert!(!issued.id.contains(['.', '/']), "{}", issued.id);
        assert_eq!(keys.right_of(&issued.id), Some(right("ann")));
        let found = keys.find(&issued.id).expect("known");
        assert!(found.secret == issued.secret && found.env.as_deref() == Some("demo"));
        assert!(found.in_force(4_999) && !found.in_force(5_000));
        let other = keys.issue(&right("bob")).expect("issued");
        assert_ne!(other.secret, issued.secret);
    }

    #[test]
    fn a_key_in_use_says_the_same_as_when_it_is_verified() {
        let keys = FunctionKeys::fixed([1; 32]);
        let grant = Grant {
            right: right("ann"),
            source: "wx_client".into(),
            openapi: vec!["subscribeMessage.send".into()],
            cause: Some(Cause::of_notice("n")),
        };
        let (issued, in_use) = keys.issue_in_use("pay", grant.clone(), "call-1").unwrap();
        let said = || {
            let (id, found) = (&*issued.id, keys.find(&issued.id).unwrap());
            let names = (keys.function_of(id), keys.call_of(id));
            (keys.grant_of(id), names, found.secret, found.expires_at_ms)
        };
        let names = (Some("pay".to_owned()), Some("call-1".to_owned()));
        let expected = (Some(grant), names, issued.secret.clone(), Some(5_000));
        assert_eq!(said(), expected);
        drop(in_use);
        assert!(keys.map.keys_in_use().0.lock().is_empty());
        assert_eq!(said(), expected);
    }

    #[test]
    fn the_first_call_of_a_chain_gives_the_receipt() {
        let keys = FunctionKeys::fixed([1; 32]);
        let [(first_key, first), (_, other), (nested_key, nested)] =
            [(1, "a"), (1, "b"), (2, "c")].map(|(depth, call)| {
                let right = Right { depth, ..right("ann") };
                let grant = Grant { right, source: String::new(), openapi: Vec::new(), cause: None };
                keys.issue_in_use("pay", grant, call).unwrap()
            });
        nested.set_parent(word("a"));
        let receipt_of = |key: &IssuedKey| keys.request_receipt(&key.id).map(|receipt| receipt.id.clone());
        let id = receipt_of(&nested_key).unwrap();
        assert_eq!([&first, &other, &nested].map(|key| key.receipt().is_some()), [true, false, false]);
        assert_eq!(receipt_of(&first_key), Some(id));
        drop(first);
        assert_eq!([&first_key, &nested_key].map(receipt_of), [None, None]);
    }

    #[test]
    fn nobody_else_makes_such_keys() {
        let keys = FunctionKeys::fixed([1; 32]);
        let foreign = FunctionKeys::fixed([2; 32]).issue(&right("ann"));
        let foreign = foreign.expect("issued").id;
        for id in [foreign.as_str(), "fn-", "fn-AAAA", "AKID", &"fn-A".repeat(2000)] {
            assert!(keys.find(id).is_none() && keys.right_of(id).is_none(), "{id}");
        }
    }
}
