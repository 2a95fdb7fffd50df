//! Proof of possession: a caller may reference an existing chunk only after proving that it has the content.
//!
//! Chunks are deduplicated across all environments, and a file references chunks only by hash. Hashes can leak. If a
//! hash were sufficient, anyone who learned one could build a file from it and read another environment's data (the
//! "Dropship" attack on deduplicating stores). A caller therefore proves with a [`Claim`] that it has the content, or
//! sends the content, and receives a ticket for the chunk. A commit cannot reference the chunk without that ticket. A
//! ticket is valid for one chunk in one upload of one environment. Any node can verify a ticket issued by another, and
//! no node stores tickets.
//!
//! This does not hide whether content exists. A caller that has the content learns that it need not be sent, so a caller
//! that can guess a whole chunk can find out whether anyone has stored it. Response times may reveal the same for a hash. A
//! proof is also equivalent to the content that it was computed from, for as long as that content is stored.

use subtle::ConstantTimeEq as _;
use yunbase_base::signed_token::{Kind, TokenSigner};
use yunbase_chunkstore::{ChunkHash, UploadId};
use yunbase_protocol::proof::{PROOF_BYTES, proof_of};

/// Size of a ticket: 128 bits cannot be guessed.
pub const TICKET_BYTES: usize = 16;

/// The right to name one chunk in one upload.
pub type Ticket = [u8; TICKET_BYTES];

/// A chunk that a caller says it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claim {
    /// Its name.
    pub hash: ChunkHash,
    /// A value that can be computed only from its content.
    pub proof: [u8; PROOF_BYTES],
}

impl Claim {
    /// Whether the proof is that of `content`, which is the chunk's. Hashes all of it: not for a thread that others wait for.
    pub fn holds(&self, content: &[u8]) -> bool {
        proof_of(content).ct_eq(&self.proof).into()
    }
}

/// Gives out the tickets of one upload, and checks them.
#[derive(Clone)]
pub struct Tickets {
    key: [u8; 32],
}

impl Tickets {
    /// Those of `upload` in `env`; `None` until the node knows its cluster.
    pub fn of(seal: &TokenSigner, env: &str, upload: UploadId) -> Option<Self> {
        let key = seal.key(Kind::Chunks, env, &upload.0.to_be_bytes())?;
        Some(Self { key })
    }

    /// The ticket of a chunk, for a caller that has its content.
    pub fn issue(&self, hash: &ChunkHash) -> Ticket {
        let code = blake3::keyed_hash(&self.key, hash.as_bytes());
        let mut ticket = [0; TICKET_BYTES];
        ticket.copy_from_slice(&code.as_bytes()[..TICKET_BYTES]);
        ticket
    }

    /// Whether `ticket` is that of the chunk.
    pub fn check(&self, hash: &ChunkHash, ticket: &Ticket) -> bool {
        self.issue(hash).ct_eq(ticket).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_content_proves_a_chunk() {
        let hash = ChunkHash::of(b"content");
        let claim = |proof| Claim { hash, proof };
        assert!(claim(proof_of(b"content")).holds(b"content"));
        assert!(!claim(proof_of(b"other")).holds(b"content"));
        // What everybody may know proves nothing.
        assert!(!claim(proof_of(hash.as_bytes())).holds(b"content"));
        for half in hash.as_bytes().as_chunks::<PROOF_BYTES>().0 {
            assert!(!claim(*half).holds(b"content"));
        }
    }

    #[test]
    fn a_ticket_is_good_for_one_chunk_in_one_upload_of_one_environment() {
        let tickets =
            |key, env, upload| Tickets::of(&TokenSigner::fixed([key; 32]), env, UploadId(upload)).expect("a known key");
        let (one, other) = (ChunkHash::of(b"one"), ChunkHash::of(b"other"));
        let ticket = tickets(7, "demo", 1).issue(&one);
        // As another node has it.
        assert!(tickets(7, "demo", 1).check(&one, &ticket));
        assert!(!tickets(7, "demo", 1).check(&other, &ticket));
        assert!(!tickets(7, "demo", 2).check(&one, &ticket));
        assert!(!tickets(7, "other", 1).check(&one, &ticket));
        assert!(!tickets(8, "demo", 1).check(&one, &ticket));
        assert!(!tickets(7, "demo", 1).check(&one, &[0; TICKET_BYTES]));
    }
}
