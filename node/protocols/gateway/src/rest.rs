//! `/v1/database/…`: handles one REST request from an app.
//!
//! Serves `@cloudbase/js-sdk` 3 in browsers, Node.js and Mini Programs, and `@cloudbase/node-sdk` 4, which wraps it. The path, query
//! and body are merged into the parameters of an action, so this endpoint differs from the others only in format. Unknown parameters
//! are ignored, because the clients send some of their own.

mod commands;
mod failed_commit;
mod ignored_refusal;
pub(crate) mod respond;
mod route;

use std::borrow::Cow;
use std::time::Instant;

use axum::extract::Query;
use axum::http::request::Parts;
use bson::Bson;

pub(super) use failed_commit::respond_to_failure;
pub(super) use ignored_refusal::respond_outside_transaction;
pub(super) use respond::{respond, respond_to_success};

use yunbase_base::call::{Failure, Retry};
use yunbase_base::ejson::write_json_string;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::body::Members;
use yunbase_net::head;

use self::route::{Address, Route};
use crate::actions::{self, CallContext, Family};
use crate::bearer::{self, Identity};
use crate::envelope::Answer;
use crate::environment::Named;
use crate::handler::Trace;
use crate::params::{Params, wrong};
use crate::signature::{self, SignedRequest};
use crate::{GatewayState, operator};

/// Finds out who asks, and carries out the call.
pub(super) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    body: &[u8],
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Answer, Failure> {
    let now_unix_ms = state.clock.now_unix_ms();
    head::check_headers(&parts.headers, state.limits.header_bytes_max)?;
    // Many calls have no body, and some clients then send nothing at all.
    let members = if body.iter().all(u8::is_ascii_whitespace) {
        Ok(Members::from_entries(Vec::new()))
    } else {
        Members::parse(body, &state.limits)
    };
    trace.is_outside_transaction = members.as_ref().is_ok_and(|members| members.raw("transactionId").is_none());
    let (credentials, members) = (credentials(parts)?, members?);
    let request = Proving { state, parts, body, credentials, members: &members, now_unix_ms };
    let identity = request.identity(request_id, deadline, trace).await?;
    let address = route::parse(method(parts), parts.uri.path())?;
    trace.name_action(address.route.name());
    let gate = operator::gate(state, parts, identity.access);
    let context = CallContext {
        execute: &gate,
        transactions: &gate,
        caller: identity.caller,
        env: identity.env,
        deadline,
        request_id,
    };
    let gathered = Gathered::of(&address, &members, parts)?;
    let own = gathered.members();
    let params = Params::new(&own, &state.limits, now_unix_ms);
    trace.name_target(&params);
    match &address.route {
        Route::Get { id, .. } => actions::get_one(&ids_of(id), params, &context).await,
        Route::UpdateOne { id, .. } => actions::update_one(&ids_of(id), params, &context).await,
        Route::RunCommands => commands::run(&params, &context).await,
        Route::Find { .. } if params.flag("count")? == Some(true) => {
            actions::dispatch_as(Family::Rest, "database.calculateDocument", params, &context).await
        }
        other => actions::dispatch_as(Family::Rest, other.name(), params, &context).await,
    }
}

/// The `Authorization` header; one without content is as good as none.
pub(super) fn credentials(parts: &Parts) -> Result<&str, Failure> {
    let authorization = head::text(&parts.headers, "authorization").unwrap_or_default();
    if matches!(authorization.trim(), "" | "Bearer") {
        let message =
            "the request has no credentials; sign in first, or send a bearer token, which is the `accessKey` of an SDK";
        return Err(Failure::new(ErrorCode::MissingCredentials, message, Retry::Never));
    }
    Ok(authorization)
}

/// A request whose sender is to be found out.
pub(super) struct Proving<'a> {
    pub(super) state: &'a GatewayState,
    pub(super) parts: &'a Parts,
    pub(super) body: &'a [u8],
    /// Its [`credentials`].
    pub(super) credentials: &'a str,
    /// Those of the body; none where it is no object.
    pub(super) members: &'a Members<'a>,
    pub(super) now_unix_ms: i64,
}

impl Proving<'_> {
    /// Who sent it: somebody whose session has not ended.
    pub(super) async fn identity(
        &self,
        request_id: &str,
        deadline: Instant,
        trace: &mut Trace,
    ) -> Result<Identity, Failure> {
        let identity = self.unchecked_identity(trace).await?;
        self.state.check_session(&identity.caller, &identity.env, request_id, deadline).await?;
        Ok(identity)
    }

    /// Who sent it. The caller must check that an end user's session has not ended.
    pub(super) async fn unchecked_identity(&self, trace: &mut Trace) -> Result<Identity, Failure> {
        let identity = match operator::identify(self.state, self.parts, || self.named()).await? {
            Some(identity) => identity,
            None => self.holder()?,
        };
        identity.note_browser(self.state, self.parts);
        trace.identify(&identity);
        Ok(identity)
    }

    fn named(&self) -> Result<Named, Failure> {
        let params = Params::new(self.members, &self.state.limits, self.now_unix_ms);
        Ok(Named::of(self.state, self.parts, params.text("envName")?))
    }

    /// The holder of a token or a key.
    fn holder(&self) -> Result<Identity, Failure> {
        let named = self.named()?;
        if let Some(token) = self.credentials.strip_prefix("Bearer ") {
            return bearer::identify(self.state, token.trim(), named, self.now_unix_ms);
        }
        let request = SignedRequest {
            method: self.parts.method.as_str(),
            host: head::host(self.parts),
            path: self.parts.uri.path(),
            raw_query: self.parts.uri.query().unwrap_or_default(),
            headers: &self.parts.headers,
            body: self.body,
            members: self.members,
            whole_body: true,
        };
        let limits = &self.state.limits;
        let proven = signature::authenticate(&request, &*self.state.keys, self.now_unix_ms, limits)?;
        Identity::administrator(self.state, proven, named)
    }
}

/// The method meant: some platforms can send POST only and name the real one in a header.
pub(super) fn method(parts: &Parts) -> &str {
    let own = parts.method.as_str();
    match head::text(&parts.headers, "x-http-method-override") {
        Some(other @ ("PATCH" | "PUT" | "DELETE")) if own == "POST" => other,
        _ => own,
    }
}

/// What an id in a path may stand for. The clients write numbers and strings alike, so a text that reads as a number is
/// looked for as both; where both exist, the string is meant.
fn ids_of(text: &str) -> Vec<Bson> {
    let mut ids = vec![Bson::String(text.to_owned())];
    if let Ok(whole) = text.parse::<i64>()
        && whole.to_string() == text
    {
        ids.push(Bson::Int64(whole));
    } else if let Ok(number) = text.parse::<f64>()
        && number.is_finite()
        && number.to_string() == text
    {
        ids.push(Bson::Double(number));
    }
    ids
}

/// The members of an action, gathered from path, query and body.
struct Gathered<'a> {
    written: Vec<(String, String)>,
    taken: Vec<(&'static str, &'a str)>,
}

impl<'a> Gathered<'a> {
    fn of(address: &Address<'_>, body: &Members<'a>, parts: &Parts) -> Result<Self, Failure> {
        let mut gathered = Self { written: Vec::new(), taken: Vec::new() };
        gathered.write("instance", &address.instance);
        gathered.write("database", &address.database);
        match &address.route {
            Route::CreateCollection => gathered.take(body, &["collectionName"]),
            Route::Add { collection } => {
                gathered.write("collectionName", collection);
                gathered.take(body, &["data", "transactionId"]);
            }
            Route::Find { collection } | Route::Get { collection, .. } => {
                gathered.write("collectionName", collection);
                gathered.take_query(parts)?;
            }
            Route::Update { collection } => {
                gathered.write("collectionName", collection);
                gathered.take(body, &["query", "data", "multi", "upsert", "transactionId"]);
                let replace = body.raw("replaceMode") == Some("true");
                gathered.taken.push(("merge", if replace { "false" } else { "true" }));
            }
            Route::UpdateOne { collection, .. } => {
                gathered.write("collectionName", collection);
                gathered.take(body, &["data", "returnDoc", "transactionId"]);
            }
            Route::Remove { collection } => {
                gathered.write("collectionName", collection);
                gathered.take(body, &["query", "multi", "transactionId"]);
            }
            Route::Aggregate { collection } => {
                gathered.write("collectionName", collection);
                gathered.take(body, &["pipeline", "transactionId"]);
            }
            Route::StartTransaction => {}
            Route::Commit { transaction } | Route::Rollback { transaction } => {
                gathered.write("transactionId", transaction);
            }
            Route::RunCommands => gathered.take(body, &["commands", "transactionId"]),
        }
        Ok(gathered)
    }

    fn write(&mut self, name: &str, text: &str) {
        let mut raw = String::with_capacity(text.len() + 2);
        write_json_string(&mut raw, text);
        self.written.push((name.to_owned(), raw));
    }

    fn take(&mut self, body: &Members<'a>, names: &[&'static str]) {
        let present = names.iter().filter_map(|name| body.raw(name).map(|raw| (*name, raw)));
        self.taken.extend(present);
    }

    /// The parameters of a GET: numbers and truth values as they are, everything else as text.
    fn take_query(&mut self, parts: &Parts) -> Result<(), Failure> {
        let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(&parts.uri)
            .map_err(|error| wrong("query string", &format!("valid parameters: {error}")))?;
        for (name, value) in pairs {
            let known = ["count", "limit", "offset", "order", "projection", "query", "transactionId"];
            if !known.contains(&name.as_str()) {
                continue;
            }
            if self.written.iter().any(|(own, _)| *own == name) {
                return Err(wrong(&name, "at most one occurrence in the query string"));
            }
            let literal = match name.as_str() {
                "count" => matches!(value.as_str(), "true" | "false"),
                "limit" | "offset" => value.parse::<u64>().is_ok(),
                _ => false,
            };
            if literal {
                self.written.push((name, value));
            } else {
                self.write(&name, &value);
            }
        }
        Ok(())
    }

    fn members(&self) -> Members<'_> {
        let written = self.written.iter().map(|(name, raw)| (Cow::Borrowed(name.as_str()), raw.as_str()));
        let taken = self.taken.iter().map(|(name, raw)| (Cow::Borrowed(*name), *raw));
        Members::from_entries(written.chain(taken).collect())
    }
}
