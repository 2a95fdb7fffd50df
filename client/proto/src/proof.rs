//! Proof of possession of a chunk's content, as opposed to its hash.
//!
//! A client sends proofs when it asks which chunks are missing, and nodes recompute them from the stored chunks. A proof
//! cannot be derived from the chunk's hash, although both are BLAKE3 of the same bytes. No response contains a proof,
//! because knowing it counts as having the content.

/// Domain separation from chunk hashes and other uses of BLAKE3. Part of the protocol.
const CONTEXT: &str = "yunbase 2026-12-18 possession of a chunk v1";

/// Size of a proof: 128 bits cannot be guessed.
pub const PROOF_BYTES: usize = 16;

/// Computes the proof for `chunk`. Hashes all of it, so call it on a blocking thread.
pub fn proof_of(chunk: &[u8]) -> [u8; PROOF_BYTES] {
    let derived = blake3::derive_key(CONTEXT, chunk);
    let mut proof = [0; PROOF_BYTES];
    proof.copy_from_slice(&derived[..PROOF_BYTES]);
    proof
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proofs_are_what_the_protocol_says() {
        // Clients in other languages rely on these bytes: `b3sum --derive-key` tells the same.
        let expected = 0x070a_67cd_041a_a287_96ee_b92b_94e5_970e_u128.to_be_bytes();
        assert_eq!(proof_of(b"content"), expected);
    }

    #[test]
    fn neither_the_name_nor_another_content_tells_a_proof() {
        let proof = proof_of(b"content");
        let name = blake3::hash(b"content");
        assert!(!name.as_bytes().windows(PROOF_BYTES).any(|part| part == proof));
        assert_ne!(proof_of(name.as_bytes()), proof);
        assert_ne!(proof_of(b"content."), proof);
    }
}
