//! The identity that a function runs with, in the places where the official SDKs read it: per-call environment variables
//! and the context that is passed to the handler.
//!
//! All values come from the endpoint that authenticated the caller. A function never holds a permanent key of its
//! environment: each call has a key that expires soon after the call.

mod headers;
mod payer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use moka::sync::Cache;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use yunbase_auth::{Auth, KnownAs};
use yunbase_base::call::{Caller, EndUser, Failure, LoginType, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::functions::keys::{FunctionKeys, Grant, KeyInUse, Right};
use yunbase_base::shared_barrier;
use yunbase_workers::Invocation;

pub(crate) use self::payer::UID_PREFIX as PAYER_UID_PREFIX;
use crate::access::Initiator;
use crate::delayed;
use crate::permissions::Permissions;
use crate::registry::{REGION, Runnable};

/// Capacity and TTL of the cache of users' other ids.
const KNOWN_MAX: u64 = 10_000;
const KNOWN_LIFE: Duration = Duration::from_secs(60);
/// Outlasts the election of a leader, and leaves time to start the function.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a key outlives its call, to allow for clock skew and responses in flight.
const KEY_GRACE: Duration = Duration::from_secs(60);
// A call that has paused ends after the deadline for which its key was made.
const _: () = assert!(yunbase_base::functions::pause::PAUSE_MAX.as_secs() + 10 < KEY_GRACE.as_secs());

/// Tells the worker that the caller may see the documents of all users anyway; see `openid.js`.
const PRIVILEGED: &str = "YUNBASE_PRIVILEGED_CALL";
/// A second key, as `id.secret`, for callbacks that may be working for any of several overlapping calls; see `calls.js`.
const KEY_WITHOUT_CALLER: &str = "YUNBASE_KEY_WITHOUT_CALLER";
/// The source of calls that are made with that key.
const UNKNOWN_SOURCE: &str = "wx_unknown";

/// Whether a function with these variables declares that it handles callers without an OPENID; see `openid.js`.
pub(crate) fn is_openid_optional(variables: &BTreeMap<String, String>) -> bool {
    variables.get("OPENID_OPTIONAL").is_some_and(|value| value == "true")
}

/// The ids of the keys that a call has.
pub(crate) fn key_ids(invocation: &Invocation) -> impl Iterator<Item = &str> {
    let names = ["TENCENTCLOUD_SECRETID", KEY_WITHOUT_CALLER].into_iter();
    names.filter_map(|name| invocation.identity.get(name)?.split('.').next())
}

/// What a worker is given for a call.
pub(crate) struct Prepared {
    pub(crate) invocation: Invocation,
    /// Keep it until the call has ended.
    pub(crate) key: KeyInUse,
    /// Whether ids were removed from the event's `userInfo`.
    pub(crate) has_lost_claim: bool,
}

/// Builds function calls from the requests that endpoints receive.
#[derive(Clone)]
pub(crate) struct Identities {
    keys: FunctionKeys,
    permissions: Permissions,
    /// `None` in tests without a login.
    auth: Option<Arc<Auth>>,
    clock: Arc<dyn Clock>,
    known: Cache<(String, String), KnownAs>,
}

impl Identities {
    pub(crate) fn new(
        keys: FunctionKeys,
        permissions: Permissions,
        auth: Option<Arc<Auth>>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let known = Cache::builder().max_capacity(KNOWN_MAX).time_to_live(KNOWN_LIFE).build();
        Self { keys, permissions, auth, clock, known }
    }

    /// Prepares `call`, which may take until `deadline`.
    ///
    /// With `keeps_claim`, the ids in the `userInfo` of a caller without an OPENID stay.
    pub(crate) async fn invocation(
        &self,
        call: &FunctionCall,
        runnable: &Runnable,
        keeps_claim: bool,
        deadline: Instant,
    ) -> Result<Prepared, Failure> {
        let payer = payer::of(call);
        let user = match &call.caller {
            Caller::User(user) => Some(&**user),
            Caller::Administrator { .. } | Caller::System => payer.as_ref(),
        };
        let known = match user {
            Some(user) => self.known_as(call, user).await?,
            None => KnownAs::default(),
        };
        let left = deadline.saturating_duration_since(Instant::now()) + KEY_GRACE;
        let left_ms = i64::try_from(left.as_millis()).unwrap_or(i64::MAX);
        let right = Right {
            env: call.env.clone(),
            until_ms: self.clock.now_unix_ms().saturating_add(left_ms),
            depth: call.depth.saturating_add(1),
            user: user.cloned(),
        };
        let mut grant = Grant {
            right,
            source: self.first_source(call, user),
            openapi: self.permissions.of(&runnable.version.digest).await.to_vec(),
            cause: call.cause,
        };
        let text = match call.event.trim_ascii() {
            b"" => b"{}",
            text => text,
        };
        let wechat_user = user.filter(|user| user.login_type == LoginType::Wechat);
        let mut identity = variables(call, user, &known, &grant.source);
        // The event cannot hold her ids. A function that has her OPENID would take an undefined id from this one for an optional filter.
        if wechat_user.is_some() && !text.starts_with(b"{") {
            if call.depth > 0 {
                let message = format!(
                    "`{}` would get no OPENID in its event, which is not an object; pass an object as `data`",
                    call.function
                );
                return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
            }
            (grant.right.user, grant.source) = (None, UNKNOWN_SOURCE.to_owned());
        }
        if user.is_none() && is_privileged(call, &grant.source) {
            identity.insert(PRIVILEGED, "true".to_owned());
        }
        let key = self.issue_keys(grant, call, &mut identity).ok_or_else(|| {
            let message = "this node has not loaded the cluster configuration yet; retry later";
            Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
        })?;
        let info = match wechat_user {
            Some(user) => Some(with_identity(text, user, &known)),
            None if keeps_claim => None,
            None => without_claim(text),
        };
        let has_lost_claim = wechat_user.is_none() && info.is_some() && text.starts_with(b"{");
        let invocation = Invocation {
            request_id: call.request_id.clone(),
            event: event(text, info),
            context: context(call, runnable),
            identity,
            deadline,
        };
        Ok(Prepared { invocation, key, has_lost_claim })
    }

    pub(crate) fn initiator(&self, call: &FunctionCall) -> Initiator {
        match &call.caller {
            Caller::User(user) if payer::appid(user).is_some() => Initiator::Wechat,
            Caller::User(_) => Initiator::User,
            Caller::Administrator { .. } | Caller::System => match &*self.first_source(call, None) {
                "wx_paycallback" | "wx_push" => Initiator::Wechat,
                source if is_privileged(call, source) => Initiator::Owner,
                _ => Initiator::User,
            },
        }
    }

    /// Adds the call's key to `identity`, and one without its caller.
    fn issue_keys(
        &self,
        grant: Grant,
        call: &FunctionCall,
        identity: &mut BTreeMap<&'static str, String>,
    ) -> Option<KeyInUse> {
        let (function, id) = (call.function.as_str(), call.request_id.as_str());
        let without_caller = Grant {
            right: Right { env: call.env.clone(), user: None, ..grant.right },
            source: UNKNOWN_SOURCE.to_owned(),
            openapi: grant.openapi.clone(),
            cause: grant.cause,
        };
        let key = self.keys.issue_to(Some(function), &without_caller, Some(id))?;
        identity.insert(KEY_WITHOUT_CALLER, [key.id, key.secret].join("."));
        let (key, in_use) = self.keys.issue_in_use(function, grant, id)?;
        identity.insert("TENCENTCLOUD_SECRETID", key.id);
        identity.insert("TENCENTCLOUD_SECRETKEY", key.secret);
        Some(in_use)
    }

    /// The source of the call chain. A nested call reads it from the calling function's key.
    fn first_source(&self, call: &FunctionCall, user: Option<&EndUser>) -> String {
        let grant = match &call.caller {
            Caller::Administrator { key_id } if call.source == Source::Delayed => {
                return key_id.strip_prefix(delayed::KEY_PREFIX).unwrap_or(UNKNOWN_SOURCE).to_owned();
            }
            Caller::Administrator { key_id } if call.depth > 0 => self.keys.grant_of(key_id),
            _ => None,
        };
        grant.map_or_else(|| source(call, user).to_owned(), |grant| grant.source)
    }

    /// Looks up a user's other ids. A function must not run without them: it could take its caller for a new user.
    async fn known_as(&self, call: &FunctionCall, user: &EndUser) -> Result<KnownAs, Failure> {
        if let Some(appid) = payer::appid(user) {
            return Ok(KnownAs { appid: Some(appid.to_owned()), ..KnownAs::default() });
        }
        let (Some(auth), LoginType::Wechat | LoginType::Custom) = (&self.auth, user.login_type) else {
            return Ok(KnownAs::default());
        };
        // Linking a WeChat account changes the openid together with the other ids.
        let key = (call.env.clone(), format!("{}/{}", user.uid, user.openid));
        if let Some(known) = self.known.get(&key) {
            return Ok(known);
        }
        let looked = async {
            let scope = auth.scope(&call.env, &call.request_id, LOOKUP_TIMEOUT, None)?;
            auth.known_as(&scope, user).await
        };
        let since = shared_barrier::sent_at().unwrap_or_else(Instant::now);
        let known = shared_barrier::read_since(since, Box::pin(looked)).await.map_err(|error| {
            let message = format!(
                "the function did not run, because the caller's appid and unionid cannot be read: {}",
                error.message
            );
            Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe)
        })?;
        self.known.insert(key, known.clone());
        Ok(known)
    }
}

/// The variables that identify the caller. One more variable per family lists its names; the SDKs read that one first.
fn variables(
    call: &FunctionCall,
    user: Option<&EndUser>,
    known: &KnownAs,
    first_source: &str,
) -> BTreeMap<&'static str, String> {
    let address = call.address.map(|address| address.to_string());
    let address = address.unwrap_or_default();
    let mut tcb: Vec<(&str, String)> = vec![
        ("TCB_ENV", call.env.clone()),
        ("TCB_SEQID", call.request_id.clone()),
        ("TCB_SOURCE", first_source.to_owned() + &",scf".repeat(call.depth.into())),
        ("TCB_SOURCE_IP", address.clone()),
    ];
    let client_ip = if address.contains(':') { "WX_CLIENTIPV6" } else { "WX_CLIENTIP" };
    // Never empty: without a name in this family, `getWXContext()` does not even return the environment.
    let mut wechat: Vec<(&str, String)> = vec![(client_ip, address)];
    if let Some(user) = user {
        let is_anonymous = user.login_type == LoginType::Anonymous;
        tcb.extend([
            ("TCB_UUID", user.uid.clone()),
            ("TCB_ISANONYMOUS_USER", is_anonymous.to_string()),
            ("LOGINTYPE", user.login_type.as_str().to_owned()),
        ]);
        if let Some(id) = &known.custom_id {
            tcb.push(("TCB_CUSTOM_USER_ID", id.clone()));
        }
        if user.login_type == LoginType::Wechat {
            wechat.push(("WX_OPENID", user.openid.clone()));
            wechat.extend(known.appid.iter().map(|id| ("WX_APPID", id.clone())));
            wechat.extend(known.unionid.iter().map(|id| ("WX_UNIONID", id.clone())));
        }
    }
    let names = |family: &[(&str, String)]| {
        let names: Vec<&str> = family.iter().map(|(name, _)| *name).collect();
        names.join(",")
    };
    let others =
        [("TCB_CONTEXT_KEYS", names(&tcb)), ("WX_CONTEXT_KEYS", names(&wechat)), ("SCF_NAMESPACE", call.env.clone())];
    tcb.into_iter().chain(wechat).chain(others).collect()
}

/// Whether a call without a user comes from an administrator or the node, and not from a stranger's HTTP request or an unknown caller.
fn is_privileged(call: &FunctionCall, first_source: &str) -> bool {
    !matches!(first_source, "wx_http" | UNKNOWN_SOURCE)
        || (call.depth == 0 && matches!(call.caller, Caller::Administrator { .. }))
}

/// The first part of `getWXContext().SOURCE`; each nested call appends `,scf`.
fn source(call: &FunctionCall, user: Option<&EndUser>) -> &'static str {
    let by_wechat = user.is_some_and(|user| user.login_type == LoginType::Wechat);
    match call.source {
        Source::Call if call.caller == Caller::System && call.request_id.starts_with("push-") => "wx_push",
        Source::Call | Source::Delayed if user.and_then(payer::appid).is_some() => "wx_paycallback",
        Source::Call | Source::Delayed if by_wechat => "wx_client",
        Source::Call | Source::Delayed if user.is_some() => "web_client",
        // The node itself calls a function only to deliver a pushed message or a payment notice.
        Source::Call if call.caller == Caller::System => "wx_paycallback",
        Source::Call | Source::Invoke => "server",
        Source::Delayed => UNKNOWN_SOURCE,
        Source::Http => "wx_http",
        Source::Timer => "wx_trigger",
        Source::Change => "database",
    }
}

/// The event `text`, with `info` as its `userInfo` if that is given.
fn event(text: &[u8], info: Option<Vec<u8>>) -> Bytes {
    let changed = info.and_then(|info| appended(text, &[b"\"userInfo\":", &info[..]].concat()));
    changed.unwrap_or_else(|| text.to_vec()).into()
}

/// The JSON text `object` with `members` at its end, where they override any of the same name. `None` if it is no object.
fn appended(object: &[u8], members: &[u8]) -> Option<Vec<u8>> {
    let inside = object.strip_prefix(b"{")?.strip_suffix(b"}")?;
    let is_empty = inside.trim_ascii().is_empty();
    let comma: &[u8] = if is_empty { b"" } else { b"," };
    Some([b"{", inside, comma, members, b"}"].concat())
}

/// The `userInfo` that an event has. An error also means that it has two, of which functions would see the last.
fn user_info(event: &[u8]) -> serde_json::Result<Option<&str>> {
    #[derive(Deserialize)]
    struct Event<'a> {
        #[serde(rename = "userInfo", borrow)]
        user_info: Option<&'a RawValue>,
    }
    let event: Event<'_> = serde_json::from_slice(event)?;
    Ok(event.user_info.map(RawValue::get))
}

/// A `userInfo` with a WeChat user's true ids. Functions query by them, so a page must not be able to remove them.
///
/// They are added to the object that the page sent. Any other value moves to the member `value`.
fn with_identity(event: &[u8], user: &EndUser, known: &KnownAs) -> Vec<u8> {
    let sent = user_info(event).ok().flatten().unwrap_or("{}");
    let appid = json!(known.appid.as_deref().unwrap_or_default());
    let ids = format!(r#""appId":{appid},"openId":{}"#, json!(user.openid));
    appended(sent.as_bytes(), ids.as_bytes()).unwrap_or_else(|| format!(r#"{{"value":{sent},{ids}}}"#).into_bytes())
}

/// The event's `userInfo` with any claimed identity removed; `None` if it claims none.
fn without_claim(event: &[u8]) -> Option<Vec<u8>> {
    match user_info(event).and_then(|sent| serde_json::from_str(sent.unwrap_or("null"))) {
        Ok(Value::Object(mut info)) => {
            let claims = [info.remove("appId"), info.remove("openId")];
            let claims_one = claims.iter().any(Option::is_some);
            claims_one.then(|| Value::Object(info).to_string().into_bytes())
        }
        Ok(_) => None,
        Err(_) => Some(b"{}".to_vec()),
    }
}

/// The handler's second argument, before the worker's additions.
#[derive(Serialize)]
struct Context<'a> {
    #[serde(rename = "callbackWaitsForEmptyEventLoop")]
    callback_waits_for_empty_event_loop: bool,
    memory_limit_in_mb: i64,
    time_limit_in_ms: i64,
    request_id: &'a str,
    function_name: &'a str,
    function_version: &'a str,
    namespace: &'a str,
    tencentcloud_region: &'a str,
}

fn context(call: &FunctionCall, runnable: &Runnable) -> Bytes {
    let config = &runnable.version.config;
    let context = Context {
        callback_waits_for_empty_event_loop: false,
        memory_limit_in_mb: config.memory_mib,
        time_limit_in_ms: config.timeout_s.saturating_mul(1000),
        request_id: &call.request_id,
        function_name: &runnable.version.function,
        function_version: match call.qualifier.as_deref() {
            None | Some("") => "$LATEST",
            Some(qualifier) => qualifier,
        },
        namespace: &call.env,
        tencentcloud_region: REGION,
    };
    // Serialization cannot fail.
    serde_json::to_vec(&context).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(event: &str, caller: Caller) -> FunctionCall {
        FunctionCall {
            env: "demo".into(),
            function: "login".into(),
            qualifier: None,
            event: event.to_owned().into(),
            source: Source::Call,
            caller,
            depth: 0,
            address: "10.1.2.3".parse().ok(),
            request_id: "r1".into(),
            once: false,
            deadline: Instant::now(),
            cause: None,
        }
    }

    fn user(login_type: LoginType) -> EndUser {
        EndUser { uid: "u1".into(), openid: "o1".into(), login_type, session: "s".into() }
    }

    #[tokio::test]
    async fn a_caller_whose_ids_cannot_be_read_is_refused() {
        use yunbase_auth::{AuthLimits, SystemRandom};
        use yunbase_base::testing::{ENV, Fixture};

        let bed = Fixture::new();
        let (random, limits) = (Arc::new(SystemRandom), AuthLimits::default());
        let auth = Auth::new(bed.clone(), bed.map(), bed.clone(), random, limits).unwrap();
        let (keys, permissions) = (FunctionKeys::fixed([2; 32]), Permissions::new("".into()));
        let identities = Identities::new(keys, permissions, Some(Arc::new(auth)), bed);
        let mut call = call("{}", Caller::User(user(LoginType::Wechat).into()));
        ENV.clone_into(&mut call.env);
        assert!(identities.headers(&call).await.is_ok());
        "unreadable".clone_into(&mut call.env);
        let failure = identities.headers(&call).await.unwrap_err();
        assert_eq!(failure.retry, Retry::Safe);
        assert!(failure.message.contains("did not run"), "{failure}");
    }

    #[test]
    fn who_asks_is_told_in_the_variables_that_the_sdks_read() {
        let user = user(LoginType::Wechat);
        let call = call("{}", Caller::User(Arc::new(user.clone())));
        let known = KnownAs { appid: Some("wx1".into()), unionid: Some("un1".into()), custom_id: None };
        let actual = variables(&call, Some(&user), &known, "wx_client");
        for (name, value) in [
            ("WX_OPENID", "o1"),
            ("WX_APPID", "wx1"),
            ("WX_UNIONID", "un1"),
            ("WX_CLIENTIP", "10.1.2.3"),
            ("WX_CONTEXT_KEYS", "WX_CLIENTIP,WX_OPENID,WX_APPID,WX_UNIONID"),
            ("TCB_UUID", "u1"),
            ("TCB_SOURCE", "wx_client"),
        ] {
            assert_eq!(actual.get(name).map(String::as_str), Some(value), "{name}");
        }
        let nobody = variables(&call, None, &KnownAs::default(), "server");
        assert!(!nobody.contains_key("WX_OPENID") && !nobody.contains_key("TCB_UUID"));
        let names = nobody.get("WX_CONTEXT_KEYS").map(String::as_str);
        assert_eq!(names, Some("WX_CLIENTIP"));
    }

    #[test]
    fn nobody_can_pass_for_another_in_the_event() {
        let (wechat, known) = (user(LoginType::Wechat), KnownAs::default());
        let of = |text: &str, user: Option<&EndUser>| {
            let text = text.trim().as_bytes();
            let info = match user.map(|user| with_identity(text, user, &known)) {
                Some(info) => Some(info),
                None => without_claim(text),
            };
            serde_json::from_slice::<Value>(&event(text, info)).expect("JSON")
        };
        let info = json!({ "appId": "", "openId": "o1" });
        let forged = r#"{"a":1,"userInfo":{"openId":"other"}}"#;
        assert_eq!(of(forged, Some(&wechat)), json!({ "a": 1, "userInfo": info }));
        assert_eq!(of(" { } ", Some(&wechat)), json!({ "userInfo": info }));
        assert_eq!(
            of(r#"{"userInfo": {"nickName":"Ann","openId":"x"} }"#, Some(&wechat)),
            json!({ "userInfo": { "nickName": "Ann", "appId": "", "openId": "o1" } })
        );
        for sent in [json!(""), json!("{}"), json!(0), json!(true), json!([{}])] {
            assert_eq!(
                of(&json!({ "userInfo": sent }).to_string(), Some(&wechat)),
                json!({ "userInfo": { "value": sent, "appId": "", "openId": "o1" } })
            );
        }
        for text in [r#"{"userInfo":null}"#, r#"{"userInfo":1,"userInfo":""}"#] {
            assert_eq!(of(text, Some(&wechat)), json!({ "userInfo": info }));
        }
        assert_eq!(of("[1]", Some(&wechat)), json!([1]));
        assert_eq!(of(r#"{"a":1}"#, None), json!({ "a": 1 }));
        // A non-WeChat user loses the ids but keeps the name.
        let named = r#"{"userInfo":{"nickName":"Ann","openId":"other","appId":"wx1"}}"#;
        let info = json!({ "userInfo": { "nickName": "Ann" } });
        assert_eq!(of(named, None), info);
        assert_eq!(of(&info.to_string(), None), info);
        let twice = r#"{"userInfo":{},"userInfo":{"openId":"other"}}"#;
        assert_eq!(of(twice, None), json!({ "userInfo": {} }));
    }

    #[test]
    fn a_chain_of_unknown_origin_counts_as_a_users() {
        let (keys, clock) = (FunctionKeys::fixed([2; 32]), yunbase_base::testing::Fixture::new());
        let identities = Identities::new(keys.clone(), Permissions::new("".into()), None, clock);
        let function = |source: &str| {
            let right = Right { env: "demo".into(), until_ms: 0, depth: 1, user: None };
            let grant = Grant { right, source: source.into(), openapi: Vec::new(), cause: None };
            Caller::Administrator { key_id: keys.issue_grant(&grant).unwrap().id }
        };
        let ann = || Caller::User(user(LoginType::Wechat).into());
        let notice = call(r#"{"userInfo":{"appId":"a","openId":"o"}}"#, Caller::System);
        let payer = Caller::User(payer::of(&notice).unwrap().into());
        for (caller, depth, expected) in [
            (ann(), 0, Initiator::User),
            (ann(), 1, Initiator::User),
            (function("wx_http"), 1, Initiator::User),
            (function(UNKNOWN_SOURCE), 1, Initiator::User),
            (function("wx_trigger"), 1, Initiator::Owner),
            (function("wx_push"), 1, Initiator::Wechat),
            (Caller::System, 0, Initiator::Wechat),
            (payer, 1, Initiator::Wechat),
        ] {
            let call = FunctionCall { depth, ..call("{}", caller) };
            assert_eq!(identities.initiator(&call), expected, "{call:?}");
        }
    }
}
