//! Who may name a chunk that is there already: whoever has shown to have its content.
//!
//! The chunks of all environments are stored once, and a file is made of chunks by their names alone. Names get about, and were
//! they enough, whoever learned one could make a file of it and read what another environment has stored (the "Dropship"
//! attack on stores that keep equal contents once). So a caller shows with a [`Claim`] that it has the content, or sends it,
//! and gets a ticket for the chunk, without which no commit names it. A ticket is good for one chunk in one upload of one
//! environment; any node checks what any other gave out, and none keeps anything.
//!
//! What this does not hide is that a content is there: whoever has it is told that it need not be sent, so who can guess all of
//! a chunk finds out whether anybody has stored it. The time that an answer takes may tell the same of a name. And a proof is
//! as good as the content that it was made of, for as long as that is stored.

use subtle::ConstantTimeEq as _;
use yunbase_base::signed_token::{Kind, TokenSigner};
use yunbase_chunkstore::{ChunkHash, UploadId};
use yunbase_client::storage::proof::{PROOF_BYTES, proof_of};

/// Size of a ticket: 128 bits cannot be guessed.
pub const TICKET_BYTES: usize = 16;

/// The right to name one chunk in one upload.
pub type Ticket = [u8; TICKET_BYTES];

/// A chunk that a caller says it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claim {
    /// Its name.
    pub hash: ChunkHash,
    /// What only its content tells.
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
        let tickets = |key, env, upload| {
            Tickets::of(&TokenSigner::fixed([key; 32]), env, UploadId(upload)).expect("a known key")
        };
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
