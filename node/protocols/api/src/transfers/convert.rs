//! Runs a conversion on a blocking thread and sends its result.
//!
//! The result goes to a temporary file first. A response therefore starts only when the whole conversion has succeeded,
//! and a slow client does not occupy a thread.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::time::Instant;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use bytes::{Bytes, BytesMut};
use tokio::io::AsyncReadExt as _;
use tokio::sync::mpsc;
use tokio::time::timeout_at;
use tokio_stream::wrappers::ReceiverStream;

use super::error::{Error, Limit};
use super::spool::{Spool, Upload};
use super::{IDLE_TIMEOUT, RESULT_BYTES_MAX};

/// The size of one write to the result, and of one piece of the response.
const PIECE_BYTES: usize = 256 << 10;

type Sender = mpsc::Sender<Result<Bytes, Infallible>>;

/// The file that receives a result. A write fails when a limit is reached or the client has left.
pub(super) struct Output {
    file: File,
    size: u64,
    spool: Spool,
    deadline: Instant,
    response: Sender,
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.response.is_closed() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        if self.size + bytes.len() as u64 > RESULT_BYTES_MAX {
            return Err(io::Error::other(Limit::Result));
        }
        if Instant::now() > self.deadline {
            return Err(io::Error::other(Limit::Time));
        }
        self.spool.check_room(0).map_err(io::Error::other)?;
        let written = self.file.write(bytes)?;
        self.size += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Responds with what `convert` writes for the uploaded file.
pub(super) async fn respond(
    spool: Spool,
    upload: Upload,
    convert: impl FnOnce(File, &mut BufWriter<Output>) -> Result<(), Error> + Send + 'static,
) -> Result<Response, Error> {
    let (response, pieces) = mpsc::channel(2);
    let converted = tokio::task::spawn_blocking(move || {
        let output =
            Output { file: tempfile::tempfile_in(&spool.folder)?, size: 0, spool, deadline: upload.deadline, response };
        let mut out = BufWriter::with_capacity(PIECE_BYTES, output);
        convert(upload.file, &mut out)?;
        let mut output = out.into_inner().map_err(io::Error::from)?;
        output.file.rewind()?;
        Ok::<_, Error>((output, upload.slot))
    });
    let (output, slot) = converted.await.map_err(io::Error::other)??;
    // The length lets the client detect a response that ends early.
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_LENGTH, output.size.to_string()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    tokio::spawn(async move {
        send(output).await;
        drop(slot);
    });
    Ok((headers, Body::from_stream(ReceiverStream::new(pieces))).into_response())
}

async fn send(output: Output) {
    let mut file = tokio::fs::File::from_std(output.file);
    loop {
        let mut piece = BytesMut::with_capacity(PIECE_BYTES);
        if !matches!(file.read_buf(&mut piece).await, Ok(1..)) {
            return;
        }
        let until = output.deadline.min(Instant::now() + IDLE_TIMEOUT);
        let sent = timeout_at(until.into(), output.response.send(Ok(piece.freeze())));
        if !matches!(sent.await, Ok(Ok(()))) {
            return;
        }
    }
}
