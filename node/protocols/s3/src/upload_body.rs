//! Streams the content of an upload from `s3s` to file storage. It counts the bytes, computes the checksums, and verifies
//! them at the end, before file storage treats the content as complete.

use std::io;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::http::{HeaderMap, StatusCode};
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use s3s::dto::StreamingBlob;
use s3s::stream::ByteStream as _;
use s3s::stream::aws_chunked_stream::AwsChunkedStreamError;
use s3s::stream::upload_stream::UploadStreamError;
use s3s::{S3Error, S3ErrorCode, S3Result, StdError, TrailingHeaders, s3_error};
use tokio::io::{AsyncRead, ReadBuf};
use yunbase_files::error::StorageError;
use yunbase_files::files::FileBody;

use crate::arrival::{Arrival, Stop};
use crate::checksums::{Checksums, Sum};
use crate::error::{self, custom};
use crate::headers::text;
use crate::uploads::BodyContext;

/// Why a body was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    /// It did not arrive.
    #[error("{0}")]
    Stopped(Stop),
    /// It is shorter or longer than announced.
    #[error("received {received} bytes of content, but {announced} were declared")]
    Length {
        /// Actual size.
        received: u64,
        /// Declared size.
        announced: u64,
    },
    /// `s3s` found it shorter or longer than announced, and does not say by how much.
    #[error("the content does not have the declared size; send it again")]
    OtherLength,
    /// The file of a form is smaller than its policy allows.
    #[error("the file is smaller than the minimum of {0} bytes in the policy")]
    TooSmall(u64),
    /// The form or the object that it is read from failed.
    #[error("{0}")]
    Source(StorageError),
    /// A checksum does not match the body.
    #[error("the {0} in the request does not match the received content")]
    Checksum(&'static str),
    /// A declared checksum trailer is missing.
    #[error("x-amz-trailer declares {0}, but that trailer is missing")]
    NoTrailer(&'static str),
    /// The signed hash does not match the body.
    #[error("x-amz-content-sha256 does not match the received content")]
    Hash,
    /// The signature of a chunk is wrong.
    #[error("the signature of a chunk of the body does not match")]
    Signature,
    /// The body cannot be read for another reason.
    #[error("the body cannot be read: {0}")]
    Broken(String),
}

impl Fault {
    /// The S3 error.
    pub(super) fn to_s3_error(&self) -> S3Error {
        let code = match self {
            Self::Stopped(Stop::Idle | Stop::TooLong) => S3ErrorCode::RequestTimeout,
            Self::Source(error) => return error::to_s3_error(error.clone()),
            Self::TooSmall(_) => S3ErrorCode::EntityTooSmall,
            Self::Stopped(Stop::LargeChunk) => S3ErrorCode::EntityTooLarge,
            Self::Stopped(Stop::Cut) | Self::Length { .. } | Self::OtherLength => S3ErrorCode::IncompleteBody,
            Self::Checksum(_) => S3ErrorCode::BadDigest,
            Self::Hash => custom("XAmzContentSHA256Mismatch"),
            Self::Signature => S3ErrorCode::SignatureDoesNotMatch,
            Self::Stopped(Stop::NoChunk) | Self::NoTrailer(_) | Self::Broken(_) => S3ErrorCode::InvalidRequest,
        };
        let mut error = S3Error::with_message(code, self.to_string());
        if *self == Self::Hash {
            error.set_status_code(StatusCode::BAD_REQUEST);
        }
        error
    }

    /// Classifies an error of `s3s`.
    fn of_stream(error: &StdError, arrival: &Arrival) -> Self {
        if let Some(stop) = arrival.stopped() {
            return Self::Stopped(stop);
        }
        if let Some(error) = error.downcast_ref::<StorageError>() {
            return Self::Source(error.clone());
        }
        match (error.downcast_ref::<UploadStreamError>(), error.downcast_ref::<AwsChunkedStreamError>()) {
            (Some(UploadStreamError::Sha256Mismatch), _) => Self::Hash,
            (_, Some(AwsChunkedStreamError::SignatureMismatch)) => Self::Signature,
            (Some(UploadStreamError::Incomplete | UploadStreamError::LengthMismatch), _)
            | (_, Some(AwsChunkedStreamError::Incomplete | AwsChunkedStreamError::LengthMismatch)) => Self::OtherLength,
            _ => Self::Broken(error.to_string()),
        }
    }
}

/// The size that a content must have.
enum Size {
    /// As declared in the headers.
    Exactly(u64),
    Within(RangeInclusive<u64>),
}

/// An incoming body, which file storage reads to EOF.
pub(super) struct UploadBody {
    stream: BoxStream<'static, Result<Bytes, StdError>>,
    current: Bytes,
    size: Size,
    received: u64,
    /// Taken at the end.
    checksums: Option<Checksums>,
    trailers: Option<TrailingHeaders>,
    arrival: Arrival,
    outcome: Option<Result<Option<Sum>, Fault>>,
}

impl UploadBody {
    /// The body of a request. Its length must be known from the start, as in S3.
    pub(super) fn new(
        stream: Option<StreamingBlob>,
        headers: &HeaderMap,
        checksums: Checksums,
        body_context: BodyContext,
    ) -> S3Result<Self> {
        let stream = stream.unwrap_or_else(|| StreamingBlob::from(s3s::Body::empty()));
        let known = stream.remaining_length().exact().map(|bytes| bytes as u64);
        let announced = text(headers, "content-length")
            .and_then(|bytes| bytes.parse().ok())
            .or(known)
            .ok_or_else(|| s3_error!(MissingContentLength, "the content length is missing; send Content-Length"))?;
        Ok(Self {
            stream: Box::pin(stream),
            current: Bytes::new(),
            size: Size::Exactly(announced),
            received: 0,
            checksums: Some(checksums),
            trailers: body_context.trailers,
            arrival: body_context.arrival,
            outcome: None,
        })
    }

    /// The file of a form, or the content of another object.
    pub(super) fn of_stream(
        stream: FileBody,
        size: RangeInclusive<u64>,
        checksums: Checksums,
        arrival: Arrival,
    ) -> Self {
        Self {
            stream: Box::pin(stream.map_err(StdError::from)),
            current: Bytes::new(),
            size: Size::Within(size),
            received: 0,
            checksums: Some(checksums),
            trailers: None,
            arrival,
            outcome: None,
        }
    }

    /// Its minimum size.
    pub(super) fn bytes_min(&self) -> u64 {
        match &self.size {
            Size::Exactly(bytes) => *bytes,
            Size::Within(range) => *range.start(),
        }
    }

    /// What was wrong with it.
    pub(super) fn fault(&self) -> Option<&Fault> {
        self.outcome.as_ref()?.as_ref().err()
    }

    /// The checksum to store, once all of it has been read.
    pub(super) fn sum(&self) -> Option<Sum> {
        self.outcome.clone()?.ok()?
    }

    /// The next piece; `None` at the end.
    fn poll_piece(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Fault>>> {
        match self.stream.poll_next_unpin(cx) {
            Poll::Pending => Poll::Pending,
            Poll::Ready(Some(Ok(bytes))) => {
                self.received += bytes.len() as u64;
                if let Err(fault) = self.check_size(false) {
                    return Poll::Ready(Some(Err(fault)));
                }
                if let Some(checksums) = &mut self.checksums {
                    checksums.update(&bytes);
                }
                Poll::Ready(Some(Ok(bytes)))
            }
            Poll::Ready(Some(Err(error))) => Poll::Ready(Some(Err(Fault::of_stream(&error, &self.arrival)))),
            Poll::Ready(None) => Poll::Ready(None),
        }
    }

    /// Verifies the body.
    fn finish(&mut self) -> Result<Option<Sum>, Fault> {
        self.check_size(true)?;
        let Some(checksums) = self.checksums.take() else {
            return Ok(None);
        };
        let trailers: Option<HeaderMap> = self.trailers.as_ref().and_then(TrailingHeaders::take);
        checksums.finish(trailers.as_ref())
    }

    fn check_size(&self, is_complete: bool) -> Result<(), Fault> {
        let received = self.received;
        let is_short = is_complete && received < self.bytes_min();
        match &self.size {
            &Size::Exactly(announced) if is_short || received > announced => Err(Fault::Length { received, announced }),
            Size::Within(range) if is_short => Err(Fault::TooSmall(*range.start())),
            Size::Within(range) if received > *range.end() => {
                let bytes_max = *range.end();
                Err(Fault::Source(StorageError::TooLarge { bytes_max }))
            }
            _ => Ok(()),
        }
    }
}

impl AsyncRead for UploadBody {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.current.is_empty() {
            if let Some(outcome) = &this.outcome {
                return Poll::Ready(match outcome {
                    Ok(_) => Ok(()),
                    Err(fault) => Err(io::Error::other(fault.clone())),
                });
            }
            match this.poll_piece(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Some(Ok(bytes))) => this.current = bytes,
                Poll::Ready(Some(Err(fault))) => this.outcome = Some(Err(fault)),
                Poll::Ready(None) => this.outcome = Some(this.finish()),
            }
        }
        let here = this.current.len().min(buffer.remaining());
        buffer.put_slice(&this.current.split_to(here));
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests;
