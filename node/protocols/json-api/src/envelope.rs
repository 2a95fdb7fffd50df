//! The envelope that gRPC and Connect both put around each message of a stream: one byte of flags, a four-byte big-endian
//! length, and the message.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

/// Bytes before each message.
const HEAD_BYTES: usize = 5;
/// Flag of a message that is compressed.
pub(super) const COMPRESSED: u8 = 1;
/// The Connect flag for the last envelope of a response, which carries the status.
pub(super) const END: u8 = 2;

/// A message that is larger than allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("message size of {bytes} bytes exceeds the limit of {bytes_max} bytes")]
pub(super) struct TooLarge {
    bytes: usize,
    bytes_max: usize,
}

/// A message in its envelope.
pub(super) fn enclosed(flags: u8, message: &[u8]) -> Bytes {
    let mut envelope = BytesMut::with_capacity(HEAD_BYTES + message.len());
    envelope.put_u8(flags);
    // All messages are bounded far below 4 GiB.
    envelope.put_u32(message.len() as u32);
    envelope.put_slice(message);
    envelope.freeze()
}

/// Removes the first message and its flags from the buffer; `None` if it is incomplete.
pub(super) fn take(arrived: &mut BytesMut, bytes_max: usize) -> Result<Option<(u8, Bytes)>, TooLarge> {
    let Some(mut head) = arrived.get(..HEAD_BYTES) else {
        return Ok(None);
    };
    let flags = head.get_u8();
    let bytes = head.get_u32() as usize;
    if bytes > bytes_max {
        return Err(TooLarge { bytes, bytes_max });
    }
    if arrived.len() < HEAD_BYTES + bytes {
        return Ok(None);
    }
    arrived.advance(HEAD_BYTES);
    Ok(Some((flags, arrived.split_to(bytes).freeze())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_come_out_as_they_went_in() {
        let sent = [enclosed(0, b"one"), enclosed(END, b"")].concat();
        let mut arrived = BytesMut::new();
        let mut taken = Vec::new();
        for byte in sent {
            arrived.put_u8(byte);
            taken.extend(take(&mut arrived, 3).unwrap());
        }
        let expected = [(0, Bytes::from_static(b"one")), (END, Bytes::new())];
        assert_eq!(taken, expected);
        assert!(arrived.is_empty());
    }

    #[test]
    fn large_messages_are_refused_by_their_head() {
        let mut arrived = BytesMut::from(&enclosed(0, b"four")[..HEAD_BYTES]);
        assert!(take(&mut arrived, 3).is_err());
        assert_eq!(take(&mut arrived, 4), Ok(None));
    }
}
