//! The peer protocol's messages and their conversion from and to openraft's types.
//!
//! A batch of commands crosses as the very buffer the log stores, without decoding it. Everything
//! that comes in is checked here: a malformed message is an error, never a panic.

use bincode::Options;
use openraft::EntryPayload;
use openraft::alias::{CommittedLeaderIdOf, EntryOf, LogIdOf, VoteOf};
use openraft::entry::RaftEntry;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest, VoteResponse,
};

use crate::records::MembershipRecord;
use crate::types::{Batch, Membership, TypeConfig};

#[allow(missing_docs, unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic)]
pub(crate) mod proto {
    tonic::include_proto!("yunbase.peer.v1");
}

pub(crate) use proto::refused::Reason;
pub(crate) use proto::request::Body as RequestBody;
pub(crate) use proto::response::Body as ResponseBody;

/// Version of the protocol between nodes. Nodes with different versions refuse each other. Release 0.1.0 has version 1:
/// it skips commands that it cannot decode, so it must not be in a cluster with a later release.
pub const PROTOCOL: u32 = 2;

/// What an operator must do about nodes with different protocol versions.
pub const PROTOCOL_MISMATCH_REMEDY: &str =
    "the nodes run different releases; stop all nodes, install the same release on each, then start them again";

/// Upper bound for an encoded membership: a group has a handful of members with short addresses.
const MEMBERSHIP_MAX_BYTES: u64 = 64 * 1024;

type LogId = LogIdOf<TypeConfig>;
type Vote = VoteOf<TypeConfig>;
type Entry = EntryOf<TypeConfig>;
type LeaderId = CommittedLeaderIdOf<TypeConfig>;

/// A message from a peer that does not say what the protocol demands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed peer message: {0}")]
pub(crate) struct Malformed(pub(crate) &'static str);

pub(crate) fn log_id_to_wire(log_id: &LogId) -> proto::LogId {
    proto::LogId { term: log_id.leader_id.term, leader: log_id.leader_id.node_id, index: log_id.index }
}

pub(crate) fn log_id_from_wire(log_id: &proto::LogId) -> LogId {
    LogId::new(LeaderId { term: log_id.term, node_id: log_id.leader }, log_id.index)
}

pub(crate) fn vote_to_wire(vote: &Vote) -> proto::Ballot {
    proto::Ballot { term: vote.leader_id.term, node: vote.leader_id.node_id, committed: vote.committed }
}

pub(crate) fn vote_from_wire(ballot: Option<&proto::Ballot>) -> Result<Vote, Malformed> {
    let ballot = ballot.ok_or(Malformed("ballot is missing"))?;
    Ok(if ballot.committed {
        Vote::new_committed(ballot.term, ballot.node)
    } else {
        Vote::new(ballot.term, ballot.node)
    })
}

fn membership_options() -> impl Options {
    bincode::DefaultOptions::new().with_fixint_encoding().reject_trailing_bytes().with_limit(MEMBERSHIP_MAX_BYTES)
}

fn entry_to_wire(entry: &Entry) -> Result<proto::Entry, Malformed> {
    let payload = match &entry.payload {
        EntryPayload::Blank => None,
        EntryPayload::Normal(batch) => Some(proto::entry::Payload::Commands(proto::Commands {
            count: u32::try_from(batch.len()).map_err(|_| Malformed("too many commands in an entry"))?,
            packed: batch.packed().clone(),
        })),
        EntryPayload::Membership(membership) => Some(proto::entry::Payload::Membership(
            membership_options()
                .serialize(&MembershipRecord::from(membership))
                .map_err(|_| Malformed("membership exceeds its size limit"))?
                .into(),
        )),
    };
    Ok(proto::Entry { log_id: Some(log_id_to_wire(&entry.log_id)), payload })
}

fn entry_from_wire(entry: proto::Entry) -> Result<Entry, Malformed> {
    let log_id = log_id_from_wire(&entry.log_id.ok_or(Malformed("an entry has no log id"))?);
    let payload = match entry.payload {
        None => EntryPayload::Blank,
        Some(proto::entry::Payload::Commands(commands)) => {
            // The log's tail keeps entries for long, and a slice would keep the stream's whole buffer, which can have megabytes.
            let packed = bytes::Bytes::copy_from_slice(&commands.packed);
            EntryPayload::Normal(
                Batch::from_packed(commands.count, packed)
                    .ok_or(Malformed("the commands of an entry do not match their count"))?,
            )
        }
        Some(proto::entry::Payload::Membership(bytes)) => {
            let record = membership_options().deserialize::<MembershipRecord>(&bytes).ok();
            let membership = record.and_then(|record| Membership::try_from(record).ok());
            EntryPayload::Membership(membership.ok_or(Malformed("a membership cannot be decoded"))?)
        }
    };
    Ok(Entry::new(log_id, payload))
}

pub(crate) fn append_to_wire(request: &AppendEntriesRequest<TypeConfig>) -> Result<proto::Append, Malformed> {
    Ok(proto::Append {
        ballot: Some(vote_to_wire(&request.vote)),
        previous: request.prev_log_id.as_ref().map(log_id_to_wire),
        leader_commit: request.leader_commit.as_ref().map(log_id_to_wire),
        entries: request.entries.iter().map(entry_to_wire).collect::<Result<_, _>>()?,
        from_reserve: false,
        history: None,
    })
}

pub(crate) fn append_from_wire(append: proto::Append) -> Result<AppendEntriesRequest<TypeConfig>, Malformed> {
    let prev_log_id = append.previous.as_ref().map(log_id_from_wire);
    let mut next_index = prev_log_id.map_or(0, |id| id.index + 1);
    let mut entries = Vec::with_capacity(append.entries.len());
    for entry in append.entries {
        let entry = entry_from_wire(entry)?;
        if entry.log_id.index != next_index {
            return Err(Malformed("the entries of an append are not consecutive"));
        }
        next_index = next_index.checked_add(1).ok_or(Malformed("log index overflows"))?;
        entries.push(entry);
    }
    Ok(AppendEntriesRequest {
        vote: vote_from_wire(append.ballot.as_ref())?,
        prev_log_id,
        entries,
        leader_commit: append.leader_commit.as_ref().map(log_id_from_wire),
    })
}

/// A follower stores all entries of an append or none. A conflict carries no hint, so the leader finds the last common
/// entry by bisection.
pub(crate) fn append_reply_to_wire(result: &AppendResult<TypeConfig>) -> proto::AppendReply {
    use proto::append_reply::Outcome;
    let outcome = match result {
        Ok(_) => Outcome::Success(true),
        Err(AppendError::Conflict { .. }) => Outcome::Conflict(true),
        Err(AppendError::HigherVote(vote)) => Outcome::HigherBallot(vote_to_wire(vote)),
    };
    proto::AppendReply { outcome: Some(outcome), admission: 0 }
}

/// Decodes the reply to an append whose entries follow `previous` and end with `last`.
pub(crate) fn append_reply_from_wire(
    reply: &proto::AppendReply,
    previous: Option<LogId>,
    last: Option<LogId>,
) -> Result<AppendResult<TypeConfig>, Malformed> {
    use proto::append_reply::Outcome;
    let matched = match &reply.outcome {
        Some(Outcome::Success(_)) => last,
        Some(Outcome::Partial(matched)) => Some(log_id_from_wire(matched)),
        None => None,
        Some(Outcome::Conflict(_)) => {
            let log_id = previous.ok_or(Malformed("conflict reported before the first entry"))?;
            return Ok(Err(AppendError::Conflict { log_id, hint: None }));
        }
        Some(Outcome::HigherBallot(ballot)) => return Ok(Err(AppendError::HigherVote(vote_from_wire(Some(ballot))?))),
    };
    if !(previous..=last).contains(&matched) {
        return Err(Malformed("the acknowledged entry is outside the append"));
    }
    Ok(Ok(matched))
}

pub(crate) fn vote_request_to_wire(request: &VoteRequest<TypeConfig>) -> proto::Vote {
    proto::Vote {
        ballot: Some(vote_to_wire(&request.vote)),
        last_log: request.last_log_id.as_ref().map(log_id_to_wire),
        leadership_transfer: request.leadership_transfer_from.is_some(),
        takeover: false,
        lineage: None,
    }
}

/// Decodes a vote request for a voter whose own vote is `current`.
///
/// openraft lets a transfer bypass only the lease of the leader that handed over, which the message does not name. That
/// leader's term is the one before the candidate's, so a delayed request cannot end the lease of a later term.
pub(crate) fn vote_request_from_wire(vote: &proto::Vote, current: Vote) -> Result<VoteRequest<TypeConfig>, Malformed> {
    let ballot = vote_from_wire(vote.ballot.as_ref())?;
    let mut request = VoteRequest::new(ballot, vote.last_log.as_ref().map(log_id_from_wire));
    let is_next_term = current.leader_id.term.checked_add(1) == Some(ballot.leader_id.term);
    request.leadership_transfer_from = (vote.leadership_transfer && is_next_term).then_some(current);
    Ok(request)
}

pub(crate) fn vote_reply_to_wire(response: &VoteResponse<TypeConfig>) -> proto::VoteReply {
    proto::VoteReply {
        ballot: Some(vote_to_wire(&response.vote)),
        granted: response.vote_granted,
        last_log: response.last_log_id.as_ref().map(log_id_to_wire),
    }
}

pub(crate) fn vote_reply_from_wire(reply: &proto::VoteReply) -> Result<VoteResponse<TypeConfig>, Malformed> {
    Ok(VoteResponse::new(
        vote_from_wire(reply.ballot.as_ref())?,
        reply.last_log.as_ref().map(log_id_from_wire),
        reply.granted,
    ))
}

pub(crate) fn transfer_to_wire(request: &TransferLeaderRequest<TypeConfig>) -> proto::TransferLeader {
    proto::TransferLeader {
        from_leader: Some(vote_to_wire(request.from_leader())),
        to: *request.to_node_id(),
        last_log: request.last_log_id().map(log_id_to_wire),
    }
}

pub(crate) fn transfer_from_wire(
    transfer: &proto::TransferLeader,
) -> Result<TransferLeaderRequest<TypeConfig>, Malformed> {
    Ok(TransferLeaderRequest::new(
        vote_from_wire(transfer.from_leader.as_ref())?,
        transfer.to,
        transfer.last_log.as_ref().map(log_id_from_wire),
    ))
}

/// A refusal as the answer to any request.
pub(crate) fn refused(reason: Reason, detail: impl Into<String>) -> ResponseBody {
    ResponseBody::Refused(proto::Refused { reason: reason.into(), detail: detail.into(), leader: 0 })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::collections::{BTreeMap, BTreeSet};

    use super::proto::append_reply::Outcome;
    use super::*;
    use crate::types::Peer;

    fn log_id(index: u64) -> LogId {
        LogId::new(LeaderId { term: 1, node_id: 1 }, index)
    }

    #[test]
    fn a_membership_has_golden_bytes() {
        let peers = BTreeMap::from([(7_u64, Peer { address: "a:1".into() })]);
        let membership = Membership::new(vec![BTreeSet::from([7])], peers).unwrap();
        let entry = Entry::new(log_id(3), EntryPayload::Membership(membership));
        // One set of one voter, then one peer with an address of three bytes.
        let mut golden = [1_u64, 1, 7, 1, 7, 3].map(u64::to_le_bytes).concat();
        golden.extend_from_slice(b"a:1");
        let sent = entry_to_wire(&entry).unwrap();
        assert_eq!(sent.payload, Some(proto::entry::Payload::Membership(golden.into())));
        assert_eq!(entry_from_wire(sent).unwrap(), entry);
    }

    #[test]
    fn a_reply_is_read_against_the_append_that_it_answers() {
        let (previous, last) = (Some(log_id(3)), Some(log_id(6)));
        let conflict = AppendError::Conflict { log_id: log_id(3), hint: None };
        let higher = Vote::new(2, 2);
        let cases: [(AppendResult<TypeConfig>, Outcome); 3] = [
            (Ok(last), Outcome::Success(true)),
            (Err(conflict), Outcome::Conflict(true)),
            (Err(AppendError::HigherVote(higher)), Outcome::HigherBallot(vote_to_wire(&higher))),
        ];
        for (result, outcome) in cases {
            let reply = append_reply_to_wire(&result);
            assert_eq!(reply.outcome, Some(outcome));
            assert_eq!(append_reply_from_wire(&reply, previous, last), Ok(result));
        }
        let read = |outcome, previous| {
            append_reply_from_wire(&proto::AppendReply { outcome: Some(outcome), admission: 0 }, previous, last)
        };
        let partial = |index| Outcome::Partial(log_id_to_wire(&log_id(index)));
        assert_eq!(read(partial(4), previous), Ok(Ok(Some(log_id(4)))));
        assert!(read(partial(2), previous).is_err());
        assert!(read(partial(7), previous).is_err());
        assert!(read(Outcome::Conflict(true), None).is_err());
    }

    #[test]
    fn a_transfer_bypasses_only_the_lease_of_the_term_before() {
        let bypassed = |leadership_transfer, current| {
            let plain = vote_request_to_wire(&VoteRequest::new(Vote::new(5, 2), None));
            let vote = proto::Vote { leadership_transfer, ..plain };
            vote_request_from_wire(&vote, current).unwrap().leadership_transfer_from
        };
        let leader = Vote::new_committed(4, 1);
        assert_eq!(bypassed(true, leader), Some(leader));
        assert_eq!(bypassed(false, leader), None);
        assert_eq!(bypassed(true, Vote::new_committed(5, 1)), None);
    }

    #[test]
    fn an_entry_does_not_keep_the_buffer_that_it_arrived_in() {
        let command = bytes::Bytes::from_static(b"command");
        let buffer = Batch::pack([&command]).packed().clone();
        let entry = entry_from_wire(proto::Entry {
            log_id: Some(proto::LogId::default()),
            payload: Some(proto::entry::Payload::Commands(proto::Commands { count: 1, packed: buffer.clone() })),
        });
        assert!(buffer.is_unique());
        let payload = entry.unwrap().payload;
        assert_matches!(payload, EntryPayload::Normal(batch) if *batch.packed() == buffer);
    }
}
