//! WeChat's HTTP API for cloud development, `POST /tcb/NAME?access_token=T`, which admin back ends call.
//!
//! Every response has status 200, and `errcode` and `errmsg`. The token is an API key, or one from `/cgi-bin/token`. Below
//! `/wechat/api/ENV` the node also passes WeChat's other server APIs on, for clients that have only one base URL.

mod database;
mod files;
mod jobs;
mod lenient;

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::Query;
use axum::http::request::Parts;
use axum::http::{Method, Response, header};
use bytes::Bytes;
use serde_json::{Value, json};
use yunbase_auth::lease::APPID_PREFIX;
use yunbase_auth::operators::access::Access;
use yunbase_auth::operators::gate::Gate;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::ejson::well_formed;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Arrival, FunctionCall, Source};
use yunbase_net::head;
use yunbase_proxy::headers;
use yunbase_wechat::{Context, TOKEN_LIFE_S, Wechat, issuer_of};

use crate::actions::CallContext;
use crate::bearer::{self, Identity};
use crate::environment::{self, Named};
use crate::handler::Trace;
use crate::{GatewayState, functions, operator};

/// Followed by an environment, this is a base URL for all of WeChat's server APIs.
pub(crate) const BASE: &str = "/wechat/api/";

/// A failure with the number by which WeChat's clients know it.
#[derive(Debug)]
pub(crate) struct Refusal {
    errcode: i32,
    pub(crate) failure: Failure,
}

fn refusal(errcode: i32, message: impl Into<String>) -> Refusal {
    let failure = Failure::new(ErrorCode::InvalidParam, message, Retry::Never);
    Refusal { errcode, failure }
}

fn wrong(message: impl Into<String>) -> Refusal {
    refusal(40_097, message)
}

fn errcode_of(code: &str) -> i32 {
    match code {
        "FUNCTION_NOT_FOUND" => -501_000,
        "SERVER_TIMEOUT" => -501_002,
        "EXCEED_REQUEST_LIMIT" | "EXCEED_RATELIMIT" => -501_003,
        "EXCEED_CONCURRENT_REQUEST_LIMIT" => -501_004,
        "INVALID_ENV" => -501_005,
        "INVALID_PARAM" | "EXCEED_REQUEST_SIZE_LIMIT" | "FUNCTION_PARAM_INVALID" => -501_007,
        "DATABASE_PERMISSION_DENIED" => -502_003,
        "DATABASE_COLLECTION_NOT_EXIST" => -502_005,
        "STORAGE_FILE_NONEXIST" => -503_003,
        "FUNCTION_TIME_LIMIT_EXCEEDED" => -504_003,
        _ if code.starts_with("DATABASE_") => -502_001,
        _ if code.starts_with("STORAGE_") => -503_001,
        _ if code.starts_with("FUNCTION") => -504_002,
        _ => -501_001,
    }
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        Self { errcode: errcode_of(&failure.code), failure }
    }
}

impl From<yunbase_wechat::Error> for Refusal {
    fn from(error: yunbase_wechat::Error) -> Self {
        Self { errcode: error.errcode(), failure: error.into() }
    }
}

fn json_response(body: &Value) -> Response<Body> {
    let mut response = Response::new(body.to_string().into());
    headers::set(response.headers_mut(), "content-type", "application/json; charset=utf-8");
    headers::set(response.headers_mut(), "cache-control", "no-store");
    response
}

impl Refusal {
    pub(crate) fn response(&self, request_id: &str) -> Response<Body> {
        let errmsg = format!("{} rid: {request_id}", self.failure.message);
        json_response(&json!({ "errcode": self.errcode, "errmsg": errmsg }))
    }
}

/// A request that has been read.
pub(crate) struct Request<'a> {
    pub(crate) state: &'a GatewayState,
    pub(crate) parts: &'a Parts,
    pub(crate) body: &'a [u8],
    pub(crate) request_id: &'a str,
    pub(crate) deadline: Instant,
}

/// An authenticated call of a method below `/tcb`.
struct Call<'a> {
    state: &'a GatewayState,
    parts: &'a Parts,
    members: &'a Value,
    gate: &'a Gate,
    access: &'a Access,
    context: &'a CallContext<'a>,
}

impl Call<'_> {
    fn text(&self, name: &str) -> Result<&str, Refusal> {
        let text = self.members[name].as_str().filter(|text| !text.is_empty());
        text.ok_or_else(|| wrong(format!("`{name}` must be a text")))
    }

    fn number(&self, name: &str, default: u64) -> Result<u64, Refusal> {
        match &self.members[name] {
            Value::Null => Ok(default),
            value => lenient::whole_number(value).ok_or_else(|| wrong(format!("`{name}` must be a whole number"))),
        }
    }

    async fn invoke(&self, function: &str, event: &[u8]) -> Result<Value, Refusal> {
        let (state, parts) = (self.state, self.parts);
        let verified = functions::verify_in(state, self.gate, self.context, function).await?;
        functions::check_event(event, state.limits.json_depth_max)?;
        let sender = verified.sender(state);
        let call = FunctionCall {
            event: Bytes::copy_from_slice(event),
            deadline: functions::wait_longer(parts),
            ..verified.into_call(state, Source::Http, functions::address_of(parts))?
        };
        let calls = &functions::door(state)?.calls;
        let result = calls.call_from(sender, call, Arrival::now()).await?.result;
        Ok(json!({ "resp_data": String::from_utf8_lossy(&result) }))
    }
}

impl Request<'_> {
    pub(crate) async fn answer(&self, trace: &mut Trace) -> Result<Response<Body>, Refusal> {
        head::check_header_bytes(&self.parts.headers, self.state.limits.header_bytes_max)?;
        let whole = self.parts.uri.path();
        let (base_env, path) = match whole.strip_prefix(BASE).and_then(|rest| Some(rest.split_at(rest.find('/')?))) {
            // Clients join a base URL and a path with one slash or two.
            Some((env, path)) => (Some(env), path.trim_start_matches('/')),
            None => (None, whole.trim_start_matches('/')),
        };
        trace.name_action(path);
        let Query(query) =
            Query::<Vec<(String, String)>>::try_from_uri(&self.parts.uri).map_err(|error| wrong(error.to_string()))?;
        match path.strip_prefix("tcb/") {
            Some(name) => Ok(json_response(&Box::pin(self.call(name, &query, base_env, trace)).await?)),
            None => {
                let env = self.env(base_env, None)?;
                trace.env.clone_from(&env);
                Box::pin(self.call_wechat(&self.context(&env), path, query)).await
            }
        }
    }

    fn env(&self, stated: Option<&str>, own: Option<&str>) -> Result<String, Failure> {
        let env =
            Named::of(self.state, self.parts, stated.map(str::to_owned)).settle(self.state, own.map(str::to_owned))?;
        environment::check(self.state, &env, None).map(|()| env)
    }

    fn context(&self, env: &str) -> Context {
        Context { env: env.to_owned(), user: None, request_id: self.request_id.to_owned(), deadline: self.deadline }
    }

    fn wechat(&self) -> Result<&Arc<Wechat>, Refusal> {
        self.parts.extensions.get().ok_or_else(|| refusal(-1, "WeChat's server APIs are not available on this node"))
    }

    fn members(&self) -> Result<Value, Refusal> {
        let bad = |why: String| refusal(47_001, format!("the body must be a JSON object: {why}"));
        let text = std::str::from_utf8(self.body).map_err(|error| bad(error.to_string()))?;
        // A tree of values takes many times the memory of its text. No method needs more than a query and its escapes.
        if text.len() > 4 * yunbase_script::BYTES_MAX {
            return Err(bad(format!("it exceeds {} bytes", 4 * yunbase_script::BYTES_MAX)));
        }
        let text = lenient::escape_white_space(text.trim_start_matches('\u{feff}'));
        serde_json::from_str(&well_formed(&text)).map(Value::Object).map_err(|error| bad(error.to_string()))
    }

    async fn identify(&self, token: Option<&str>, env: Option<&str>) -> Result<Identity, Refusal> {
        let token = token.ok_or_else(|| refusal(41_001, "the parameter `access_token` is missing"))?;
        if let Some(issuer) = issuer_of(token) {
            let env = self.env(env, Some(issuer))?;
            let key_id = format!("{APPID_PREFIX}{}", self.wechat()?.check_token(&self.context(&env), token).await?);
            let access = Access::Key { id: key_id.clone(), env: Some(env.clone()), is_read_only: false };
            return Ok(Identity { caller: Caller::Administrator { key_id }, env, access });
        }
        let named = Named::of(self.state, self.parts, env.map(str::to_owned));
        match bearer::identify(self.state, token, named, self.state.clock.now_unix_ms()) {
            Ok(identity) if matches!(identity.access, Access::Key { .. }) => Ok(identity),
            Err(failure)
                if matches!(failure.known_code(), Some(ErrorCode::InvalidEnv | ErrorCode::PermissionDenied)) =>
            {
                Err(failure.into())
            }
            _ => Err(refusal(
                40_014,
                "the access token is not valid; use an API key, or a token from this server's /cgi-bin/token, not from WeChat's",
            )),
        }
    }

    async fn call(
        &self,
        name: &str,
        query: &[(String, String)],
        base_env: Option<&str>,
        trace: &mut Trace,
    ) -> Result<Value, Refusal> {
        if self.parts.method != Method::POST {
            return Err(refusal(43_002, "this method requires POST"));
        }
        let is_invoke = name == "invokecloudfunction";
        let members = if is_invoke { Value::Null } else { self.members()? };
        let env = members["env"].as_str().or(parameter(query, "env")).or(base_env);
        let identity = self.identify(parameter(query, "access_token"), env).await?;
        identity.note_browser(self.state, self.parts);
        trace.identify(&identity);
        let gate = operator::gate(self.state, self.parts, identity.access.clone());
        let context = CallContext {
            execute: &gate,
            transactions: &gate,
            caller: identity.caller,
            env: identity.env,
            deadline: self.deadline,
            request_id: self.request_id,
        };
        let call = Call {
            state: self.state,
            parts: self.parts,
            members: &members,
            gate: &gate,
            access: &identity.access,
            context: &context,
        };
        let mut result = match name {
            "invokecloudfunction" => {
                call.invoke(
                    parameter(query, "name").ok_or_else(|| wrong("the parameter `name` is missing"))?,
                    self.body,
                )
                .await?
            }
            "databasequery" | "databasecount" | "databaseaggregate" | "databaseadd" | "databaseupdate"
            | "databasedelete" => call.run_query(name).await?,
            "databasecollectionadd" | "databasecollectiondelete" => call.change_collection(name).await?,
            "databasecollectionget" => call.collections().await?,
            "updateindex" => call.update_indexes().await?,
            "databasemigrateimport" => call.start_import().await?,
            "databasemigrateexport" => call.start_export().await?,
            "databasemigratequeryinfo" => call.job().await?,
            "uploadfile" => call.upload().await?,
            "batchdownloadfile" => call.links(&members["file_list"]).await?,
            "batchdeletefile" => call.delete_files().await?,
            _ => {
                return Err(refusal(48_001, format!("the method `{name:.64}` is not supported")));
            }
        };
        (result["errcode"], result["errmsg"]) = (json!(0), json!("ok"));
        Ok(result)
    }

    /// Issues a token, or passes a call on to WeChat.
    async fn call_wechat(
        &self,
        context: &Context,
        path: &str,
        mut query: Vec<(String, String)>,
    ) -> Result<Response<Body>, Refusal> {
        let wechat = self.wechat()?;
        let members = if path == "cgi-bin/stable_token" { self.members()? } else { Value::Null };
        let given = |name| members[name].as_str().or(parameter(&query, name)).unwrap_or_default();
        let appid = match parameter(&query, "access_token") {
            Some(token) => wechat.check_token(context, token).await?,
            // The calls that take the AppSecret itself.
            None => {
                let token = wechat.issue_token(context, given("appid"), given("secret")).await?;
                if matches!(path, "cgi-bin/token" | "cgi-bin/stable_token") {
                    return Ok(json_response(&json!({ "access_token": token, "expires_in": TOKEN_LIFE_S })));
                }
                given("appid").to_owned()
            }
        };
        yunbase_proxy::check_path(path)?;
        query.retain(|(name, _)| name != "access_token");
        let media_type = head::text(&self.parts.headers, "content-type").unwrap_or("application/json");
        let body =
            (self.parts.method != Method::GET).then(|| (media_type.to_owned(), Bytes::copy_from_slice(self.body)));
        let (head, body) = wechat.pass_on(context, &appid, (format!("/{path}"), query), body).await?.into_parts();
        let mut response = Response::new(body.into());
        for name in [header::CONTENT_TYPE, header::CONTENT_DISPOSITION] {
            response.headers_mut().extend(head.headers.get(&name).map(|value| (name.clone(), value.clone())));
        }
        functions::http_access::confine(&mut response, self.request_id, false);
        Ok(response)
    }
}

fn parameter<'a>(query: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let pair = query.iter().find(|(own, value)| own == name && !value.is_empty());
    pair.map(|(_, value)| value.as_str())
}
