//! [`Op::History`], [`Op::Manage`] and their replies as 0.6.0 sends them: packed into a field of a document.
//!
//! Both collections here are the system's, so the sending node has refused them to every caller but itself.

use std::borrow::Cow;

use bincode::Options as _;
use bson::spec::BinarySubtype;
use bson::{RawBinaryRef, RawDocument, RawDocumentBuf, cstr};
use serde::Serialize;
use serde::de::DeserializeOwned;
use yunbase_docdb_core::history::{Answer, Request};
use yunbase_docdb_core::manage::ManageOp;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};

use super::history::{WireChanges, WirePlan};
use crate::forward::codec::options;

/// A find in this collection is an [`Op::History`].
const REQUESTS: &str = "_sys.$history";
/// An insert into this collection is an [`Op::Manage`].
const COMMANDS: &str = "_sys.$commands";
/// The kind and the version of a packed value.
const HEADER: [u8; 2] = [0xc1, 1];

type Field = &'static bson::raw::CStr;
const COMMAND: Field = cstr!("command");
const AUTOMATIC: Field = cstr!("automatic");
const HISTORY: Field = cstr!("history");

pub(super) fn wire_op(op: &Op) -> Result<Cow<'_, Op>, String> {
    Ok(Cow::Owned(match op {
        Op::History { collection, request } => {
            let find = FindOp { filter: pack(HISTORY, &(collection, request))?, ..FindOp::default() };
            Op::Find { collection: REQUESTS.to_owned(), find }
        }
        Op::Manage(op) => {
            let document = match &**op {
                ManageOp::Command(command) => pack(COMMAND, command)?,
                ManageOp::Automatic { collection, step } => pack(AUTOMATIC, &(collection, step))?,
                ManageOp::History { collection, step } => pack(HISTORY, &(collection, step))?,
            };
            Op::Insert { collection: COMMANDS.to_owned(), documents: vec![document] }
        }
        Op::Rehearse(_) | Op::WithoutTriggers(_) | Op::IfUnchanged { .. } => {
            return Err("the operation needs feature level 6".to_owned());
        }
        op => return Ok(Cow::Borrowed(op)),
    }))
}

pub(super) fn plain_op(op: Op) -> Result<Op, String> {
    match op {
        Op::Find { collection, find } if collection == REQUESTS => {
            let (collection, request) = unpack(HISTORY, &find.filter)?;
            Ok(Op::History { collection, request })
        }
        Op::Insert { collection, documents } if collection == COMMANDS => {
            let document = documents.first().ok_or("a forwarded management command is empty")?;
            let has = |field: Field| document.get_binary(field.as_str()).is_ok();
            let op = if has(AUTOMATIC) {
                let (collection, step) = unpack(AUTOMATIC, document)?;
                ManageOp::Automatic { collection, step }
            } else if has(HISTORY) {
                let (collection, step) = unpack(HISTORY, document)?;
                ManageOp::History { collection, step }
            } else {
                ManageOp::Command(unpack(COMMAND, document)?)
            };
            Ok(op.into())
        }
        op => Ok(op),
    }
}

pub(super) fn wire_answer(answer: &Answer) -> Result<OpReply, String> {
    let document = match answer {
        Answer::Operations(page) => pack(HISTORY, page),
        Answer::Document(page) => pack(HISTORY, &WireChanges::from(page.clone())),
        Answer::Plan(page) => pack(HISTORY, &WirePlan::from(page.clone())),
        Answer::Traces(page) => pack(HISTORY, page),
        Answer::Lags(lags) => pack(HISTORY, lags),
        Answer::Effects(page) => pack(HISTORY, page),
        Answer::Reversal(page) => pack(HISTORY, page),
    };
    Ok(OpReply::Described { documents: vec![document?] })
}

pub(super) fn plain_answer(request: &Request, documents: &[RawDocumentBuf]) -> Result<OpReply, String> {
    let document = documents.first().ok_or("a forwarded reply about a history is empty")?;
    let answer = match request {
        Request::Operations(_) => Answer::Operations(unpack(HISTORY, document)?),
        Request::Document { .. } => Answer::Document(unpack::<WireChanges>(HISTORY, document)?.into()),
        Request::Plan { .. } | Request::GuardedPlan { .. } => {
            Answer::Plan(unpack::<WirePlan>(HISTORY, document)?.into())
        }
        Request::Traces { .. } => Answer::Traces(unpack(HISTORY, document)?),
        Request::Lags { .. } => Answer::Lags(unpack(HISTORY, document)?),
        Request::Effects(_) => Answer::Effects(unpack(HISTORY, document)?),
        Request::Reversal(_) => Answer::Reversal(unpack(HISTORY, document)?),
    };
    Ok(OpReply::History(Box::new(answer)))
}

fn pack(field: Field, value: &impl Serialize) -> Result<RawDocumentBuf, String> {
    let mut bytes = HEADER.to_vec();
    options()
        .serialize_into(&mut bytes, value)
        .map_err(|error| format!("failed to encode `{}` of a forwarded call: {error}", field.as_str()))?;
    let mut document = RawDocumentBuf::new();
    document.append(field, RawBinaryRef { subtype: BinarySubtype::Generic, bytes: &bytes });
    Ok(document)
}

fn unpack<T: DeserializeOwned>(field: Field, document: &RawDocument) -> Result<T, String> {
    let name = field.as_str();
    let bytes = document.get_binary(name).ok().and_then(|binary| binary.bytes.strip_prefix(&HEADER));
    let bytes = bytes.ok_or_else(|| format!("a forwarded call has no valid `{name}`"))?;
    options().deserialize(bytes).map_err(|error| format!("failed to decode `{name}` of a forwarded call: {error}"))
}
