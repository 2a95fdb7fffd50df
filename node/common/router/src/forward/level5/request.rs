//! Requests as 0.6.0 sends them.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use yunbase_base::call::{EndUser, ReadLevel, SessionSequence, login_type_of};
use yunbase_base::transact::Step;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::fence::Conditions;
use yunbase_docdb_core::history::Author;
use yunbase_docdb_core::op::{FindOp, Op};

use super::operation::{plain_op, wire_op};
use crate::forward::codec::{ForwardBody, ForwardRequest, Version, decode, encode};

/// A `key_id` with this prefix continues with the JSON of the author and of the `key_id` that names the requester.
const AUTHOR_PREFIX: &str = "author:";
const REQUESTER_PREFIX: &str = "requester:";
/// A step of the transaction with this id is a request for turns. No client can send it, because it names no node.
const TURNS: &str = "turns";
/// A request for the changes of this environment is one for the cluster map. No environment has this name.
const MAP_ENV: &str = "$map";
/// A read at these levels asks for the hint of a scan, and also stops the scan.
const LEVEL_HINT: u8 = 254;
const LEVEL_STOP: u8 = 255;

#[derive(Serialize, Deserialize)]
struct Request<'a> {
    env: Cow<'a, str>,
    group: u32,
    body: Body<'a>,
    key_id: Option<String>,
    session: Option<SessionSequence>,
    remaining_ms: u64,
    request_id: Cow<'a, str>,
}

#[derive(Serialize, Deserialize)]
enum Body<'a> {
    Write(Cow<'a, Op>),
    OpenSession,
    Read { op: Cow<'a, Op>, level: u8 },
    Transaction { id: String, step: Cow<'a, Step> },
    Watch { collection: String, find: FindOp, now_ms: i64 },
    Changes { after: Position, count_max: u32, bytes_max: u32 },
    UserTransaction { id: String, step: Cow<'a, Step>, user: User },
}

#[derive(Serialize, Deserialize)]
struct User {
    uid: String,
    openid: String,
    login_type: String,
    session: String,
}

pub(in crate::forward) fn encode_request(request: &ForwardRequest) -> Result<Vec<u8>, String> {
    let env = match request.body {
        ForwardBody::Map { .. } => MAP_ENV,
        _ => request.env.as_str(),
    };
    let wire = Request {
        env: env.into(),
        group: request.group,
        body: wire_body(&request.body)?,
        key_id: key_id(request)?,
        session: request.session,
        remaining_ms: request.remaining_ms,
        request_id: request.request_id.as_str().into(),
    };
    encode(Version::Level5, &wire)
}

pub(in crate::forward) fn decode_request(bytes: &[u8]) -> Result<ForwardRequest, String> {
    let wire: Request<'_> = decode(Version::Level5, bytes)?;
    let (author, requester) = wire.key_id.map_or((None, None), split_key_id);
    let (env, body) = match wire.body {
        Body::Changes { after, .. } if wire.env == MAP_ENV => (String::new(), ForwardBody::Map { after }),
        body => (wire.env.into_owned(), plain_body(body)?),
    };
    Ok(ForwardRequest {
        env,
        group: wire.group,
        body,
        conditions: Conditions::default(),
        author,
        requester,
        patience: crate::index_waits::Patience::None,
        session: wire.session,
        remaining_ms: wire.remaining_ms,
        request_id: wire.request_id.into_owned(),
    })
}

fn key_id(request: &ForwardRequest) -> Result<Option<String>, String> {
    let requester = request.requester.map(|id| format!("{REQUESTER_PREFIX}{id}"));
    let Some(author) = &request.author else {
        return Ok(requester);
    };
    let json = serde_json::to_string(&(author, requester))
        .map_err(|error| format!("failed to encode the author of a forwarded call: {error}"))?;
    Ok(Some(format!("{AUTHOR_PREFIX}{json}")))
}

fn split_key_id(key_id: String) -> (Option<Author>, Option<u64>) {
    let both = key_id.strip_prefix(AUTHOR_PREFIX).and_then(|json| serde_json::from_str(json).ok());
    let (author, requester): (Option<Author>, Option<String>) = both.unwrap_or((None, Some(key_id)));
    (author, requester.and_then(|text| text.strip_prefix(REQUESTER_PREFIX)?.parse().ok()))
}

fn wire_body(body: &ForwardBody) -> Result<Body<'_>, String> {
    Ok(match body {
        ForwardBody::Write(op) => Body::Write(wire_op(op)?),
        ForwardBody::OpenSession => Body::OpenSession,
        ForwardBody::Read { op, level } => {
            let level = match level {
                ReadLevel::Linearizable => 0,
                ReadLevel::Lease => 1,
                ReadLevel::Stale => 2,
            };
            Body::Read { op: wire_op(op)?, level }
        }
        ForwardBody::Transaction { id, step, user: None } => {
            Body::Transaction { id: id.clone(), step: Cow::Borrowed(step) }
        }
        ForwardBody::Transaction { id, step, user: Some(user) } => {
            let EndUser { uid, openid, login_type, session } = user.clone();
            let user = User { uid, openid, login_type: login_type.as_str().to_owned(), session };
            Body::UserTransaction { id: id.clone(), step: Cow::Borrowed(step), user }
        }
        ForwardBody::Watch { collection, find, now_ms } => {
            Body::Watch { collection: collection.clone(), find: find.clone(), now_ms: *now_ms }
        }
        &ForwardBody::Changes { after, count_max, bytes_max } => Body::Changes { after, count_max, bytes_max },
        ForwardBody::Turns(turns) => {
            let find = FindOp { after: encode(Version::Level5, turns)?, ..FindOp::default() };
            let step = Step::Run(Op::Find { collection: TURNS.to_owned(), find });
            Body::Transaction { id: TURNS.to_owned(), step: Cow::Owned(step) }
        }
        ForwardBody::ScanHint { stops_scan } => Body::Read {
            op: Cow::Owned(Op::GetAccess { collection: String::new() }),
            level: if *stops_scan { LEVEL_STOP } else { LEVEL_HINT },
        },
        &ForwardBody::Map { after } => Body::Changes { after, count_max: 1, bytes_max: 0 },
    })
}

fn plain_body(body: Body<'_>) -> Result<ForwardBody, String> {
    Ok(match body {
        Body::Write(op) => ForwardBody::Write(plain_op(op.into_owned())?),
        Body::OpenSession => ForwardBody::OpenSession,
        Body::Read { level: level @ (LEVEL_HINT | LEVEL_STOP), .. } => {
            ForwardBody::ScanHint { stops_scan: level == LEVEL_STOP }
        }
        Body::Read { op, level } => {
            let level = match level {
                1 => ReadLevel::Lease,
                2 => ReadLevel::Stale,
                _ => ReadLevel::Linearizable,
            };
            ForwardBody::Read { op: plain_op(op.into_owned())?, level }
        }
        // A step has not been checked by its sender, so its operation is never unpacked.
        Body::Transaction { id, step } => match step.into_owned() {
            Step::Run(Op::Find { find, .. }) if id == TURNS => {
                ForwardBody::Turns(decode(Version::Level5, &find.after)?)
            }
            step => ForwardBody::Transaction { id, step, user: None },
        },
        Body::UserTransaction { id, step, user: User { uid, openid, login_type, session } } => {
            let user = EndUser { uid, openid, login_type: login_type_of(&login_type), session };
            ForwardBody::Transaction { id, step: step.into_owned(), user: Some(user) }
        }
        Body::Watch { collection, find, now_ms } => ForwardBody::Watch { collection, find, now_ms },
        Body::Changes { after, count_max, bytes_max } => ForwardBody::Changes { after, count_max, bytes_max },
    })
}
