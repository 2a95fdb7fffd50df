//! The replies to the requests and undos of a history. Callers convert an [`OpReply`] to the type that they expect.

use bson::spec::BinarySubtype;
use bson::{RawBinaryRef, RawDocumentBuf, cstr};
use serde::{Deserialize, Serialize};

use super::{DocumentChanges, Effects, Operations, Plan, Reversal, Reverted, Traces};
use crate::backlog::Lag;
use crate::codec::{self, Magic};
use crate::error::{Error, Result};
use crate::op::OpReply;

/// The answer to the [`Request`](super::Request) of the same name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Answer {
    /// A page of operations.
    Operations(Operations),
    /// A page of the changes of one document.
    Document(DocumentChanges),
    /// A page of what an undo would write.
    Plan(Plan),
    /// A page of the changes that concern a person.
    Traces(Traces),
    /// The triggers that are behind.
    Lags(Vec<Lag>),
    /// What some causes have led to.
    Effects(Effects),
    /// A page of the changes that are taken back.
    Reversal(Reversal),
}

fn unexpected() -> Error {
    Error::internal("unexpected reply about a history")
}

macro_rules! from_answer {
    ($variant:ident, $page:ty) => {
        impl TryFrom<OpReply> for $page {
            type Error = Error;

            fn try_from(reply: OpReply) -> Result<Self> {
                if let OpReply::History(answer) = reply
                    && let Answer::$variant(page) = *answer
                {
                    return Ok(page);
                }
                Err(unexpected())
            }
        }
    };
}

from_answer!(Operations, Operations);
from_answer!(Document, DocumentChanges);
from_answer!(Plan, Plan);
from_answer!(Traces, Traces);
from_answer!(Lags, Vec<Lag>);
from_answer!(Effects, Effects);
from_answer!(Reversal, Reversal);

impl Reverted {
    /// Sessions store the reply of a write, and replicas compare what they store, so these bytes must never change.
    pub(super) fn to_reply(&self) -> Result<OpReply> {
        let bytes = codec::encode(Magic::Command, self).map_err(Error::internal)?;
        let mut document = RawDocumentBuf::new();
        document.append(cstr!("history"), RawBinaryRef { subtype: BinarySubtype::Generic, bytes: &bytes });
        Ok(OpReply::Described { documents: vec![document] })
    }
}

impl TryFrom<OpReply> for Reverted {
    type Error = Error;

    fn try_from(reply: OpReply) -> Result<Self> {
        let OpReply::Described { documents } = reply else {
            return Err(unexpected());
        };
        let binary = documents.first().and_then(|first| first.get_binary("history").ok()).ok_or_else(unexpected)?;
        codec::decode(Magic::Command, binary.bytes).map_err(Error::internal)
    }
}
