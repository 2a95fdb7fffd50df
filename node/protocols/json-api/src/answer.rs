//! The response of a gRPC service: its messages, followed by its status.

use axum::body::Body;
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use tonic::{Code, Status};

use super::envelope;

/// Reads one answer.
pub(super) struct Answer {
    body: Body,
    arrived: BytesMut,
    /// The final status, from the trailers, or from the headers of a response without messages.
    end: Option<Status>,
    message_bytes_max: usize,
}

impl Answer {
    /// Limits each message to `message_bytes_max`.
    pub(super) fn new(response: Response, message_bytes_max: usize) -> Self {
        Self {
            end: Status::from_header_map(response.headers()),
            body: response.into_body(),
            arrived: BytesMut::new(),
            message_bytes_max,
        }
    }

    /// The next message; `None` at the end of a successful call.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            let taken = envelope::take(&mut self.arrived, self.message_bytes_max)
                .map_err(|error| Status::resource_exhausted(error.to_string()))?;
            if let Some((_, message)) = taken {
                return Ok(Some(message));
            }
            if let Some(end) = self.end.take() {
                return if end.code() == Code::Ok { Ok(None) } else { Err(end) };
            }
            let frame = match self.body.frame().await {
                Some(Ok(frame)) => frame,
                Some(Err(error)) => {
                    return Err(Status::unavailable(format!("the response was interrupted: {error}")));
                }
                None => {
                    return Err(Status::internal("the service did not complete its response"));
                }
            };
            match frame.into_data() {
                Ok(data) => self.arrived.extend_from_slice(&data),
                Err(frame) => {
                    let trailers = frame.into_trailers().unwrap_or_default();
                    self.end = Status::from_header_map(&trailers);
                }
            }
        }
    }
}
