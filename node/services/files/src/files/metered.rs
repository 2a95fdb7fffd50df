//! Applies quotas to a body while it is read.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};
use yunbase_base::admission::UploadMeter;

use crate::error::StorageError;

/// A body that fails, with a [`StorageError`] inside, once `meter` refuses its bytes.
pub(super) struct Metered<R> {
    pub(super) body: R,
    pub(super) meter: UploadMeter,
}

impl<R: AsyncRead + Unpin> AsyncRead for Metered<R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (this, before) = (self.get_mut(), into.filled().len());
        ready!(Pin::new(&mut this.body).poll_read(cx, into))?;
        if let Err(refusal) = (this.meter)((into.filled().len() - before) as u64) {
            // A read that fails must not return data.
            into.set_filled(before);
            return Poll::Ready(Err(io::Error::other(StorageError::from(refusal))));
        }
        Poll::Ready(Ok(()))
    }
}
