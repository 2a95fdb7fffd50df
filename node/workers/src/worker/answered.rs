//! Calls that have been answered. Work that their handlers did not await may go on until their time limit.
//!
//! The host logs what that work prints, and lets it finish before it ends the process.

use std::collections::VecDeque;
use std::time::Instant;

use super::output::Output;
use crate::call::{Ended, LateOutput};
use crate::limits::{ANSWERED_MAX, LATE_OUTPUT_DELAY};

/// One such call.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) id: u32,
    pub(super) has_failed: bool,
    /// What its caller was given, without output.
    pub(super) ended: Ended,
    pub(super) output: Output,
    pub(super) report: LateOutput,
}

impl Call {
    fn flush(&mut self) {
        if self.output.lines.is_empty() && self.output.cut_bytes == 0 {
            return;
        }
        let output = self.output.take();
        let ended = Ended { lines: output.lines, cut_bytes: output.cut_bytes, ..self.ended };
        self.report.send(self.has_failed, ended);
    }
}

/// However the worker ends, what the call has printed is reported.
impl Drop for Call {
    fn drop(&mut self) {
        self.flush();
    }
}

/// The latest answered calls of a worker, oldest first.
#[derive(Debug, Default)]
pub(super) struct Answered {
    calls: VecDeque<Call>,
    /// When the time limit of the last call ends.
    pub(super) until: Option<Instant>,
    /// When output is next to be reported.
    flush_at: Option<Instant>,
}

impl Answered {
    pub(super) fn add(&mut self, call: Call) {
        if self.calls.len() >= ANSWERED_MAX {
            self.calls.pop_front();
        }
        self.calls.push_back(call);
    }

    /// Makes room for the next call without dropping one that `is_held`, which may still print.
    pub(super) fn make_room(&mut self, is_held: impl Fn(u32) -> bool) {
        if self.calls.len() >= ANSWERED_MAX
            && let Some(at) = self.calls.iter().position(|call| !is_held(call.id))
        {
            self.calls.remove(at);
        }
    }

    /// Where the output of a call goes, if it is still known.
    pub(super) fn output(&mut self, id: u32) -> Option<&mut Output> {
        let call = self.calls.iter_mut().rfind(|call| call.id == id)?;
        self.flush_at.get_or_insert_with(|| Instant::now() + LATE_OUTPUT_DELAY);
        Some(&mut call.output)
    }

    /// Waits until there is output to report, and reports it. Loses nothing when it is dropped.
    pub(super) async fn flush(&mut self) {
        match self.flush_at {
            Some(at) => tokio::time::sleep_until(at.into()).await,
            None => std::future::pending().await,
        }
        self.flush_at = None;
        self.calls.iter_mut().for_each(Call::flush);
    }
}
