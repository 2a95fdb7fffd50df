//! The thread that holds the snapshot of a cursor. It runs the query one page ahead of the client.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use bson::{RawDocument, RawDocumentBuf};
use tokio::sync::oneshot;
use yunbase_base::call::Failure;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::spill::SpillFolder;
use yunbase_docdb_core::limits::READ_RESULT_DOCUMENTS_MAX;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::reader::Reader;
use yunbase_docdb_core::{Budget, Database};
use yunbase_insight::queries::cause_of_read;

use super::request::{Id, Request};
use super::{IDLE_TIMEOUT, Open, lost, offset};
use crate::scans::Origin;

/// A page ends before the document that would exceed this size.
const PAGE_BYTES_MAX: usize = 4 << 20;
/// How soon a waiting worker notices that it must release its snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

type Reply = Result<OpReply, Failure>;

pub(super) struct Ask {
    pub(super) origin: Origin,
    pub(super) request: Request,
    pub(super) reply: oneshot::Sender<Reply>,
}

pub(super) struct Worker {
    pub(super) database: Arc<Database>,
    pub(super) threads: ScanThreads,
    pub(super) spill: SpillFolder,
    pub(super) open: Open,
    pub(super) key: (String, Id),
    pub(super) asks: Receiver<Ask>,
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.open.lock().remove(&self.key);
    }
}

/// The exchange with the client of one snapshot.
struct Session<'w> {
    worker: &'w Worker,
    /// When a request was last received or answered.
    active_at: &'w Cell<Instant>,
    /// A request that has been received but not answered.
    pending: Option<Ask>,
    /// The page that was sent last, by query and number.
    sent: Option<(Id, u64, Reply)>,
}

impl Worker {
    pub(super) fn run(self, now_ms: i64) {
        let active_at = Cell::new(Instant::now());
        let expired = || self.has_expired(&active_at);
        let budget = Budget { documents_examined_max: u64::MAX, ..Budget::new(&expired).with_spill(&self.spill) };
        let mut session = Session { worker: &self, active_at: &active_at, pending: None, sent: None };
        let served = self.database.with_reader(&budget, now_ms, |reader| {
            while session.serve_query(reader) {}
            Ok(())
        });
        if let Err(error) = served {
            tracing::warn!(%error, "failed to open the snapshot of a cursor");
        }
    }

    fn has_expired(&self, active_at: &Cell<Instant>) -> bool {
        self.threads.is_stopping() || self.database.is_restoring() || active_at.get().elapsed() > IDLE_TIMEOUT
    }
}

impl Session<'_> {
    /// Serves the next query. Returns whether the snapshot stays open.
    fn serve_query(&mut self, reader: &Reader<'_>) -> bool {
        let Some(ask) = self.next_ask() else {
            return false;
        };
        let Some((op, keep)) = ask.request.opens.clone() else {
            let _ = ask.reply.send(Err(lost()));
            return true;
        };
        let (snapshot, query) = (ask.request.snapshot, ask.request.query);
        let origin = ask.origin.clone();
        self.pending = Some(ask);
        let (mut page, mut number) = (Vec::<RawDocumentBuf>::new(), 0);
        let (mut bytes, mut position, mut is_wanted) = (0, Vec::new(), true);
        let worker = self.worker;
        let mut delivered = 0;
        let mut add = |after: &[u8], document: &RawDocument| {
            bytes += document.as_bytes().len();
            let is_full = page.len() as u64 >= READ_RESULT_DOCUMENTS_MAX || bytes > PAGE_BYTES_MAX;
            if is_full && !page.is_empty() {
                delivered += page.len() as u64;
                if let Op::Find { find, .. } = &op
                    && after.is_empty()
                {
                    position = offset::position(find.skip.saturating_add(delivered));
                }
                let next = Request::token(snapshot, query, number + 1, &position);
                let documents = std::mem::take(&mut page);
                is_wanted &= self.deliver(query, number, Ok(OpReply::Found { documents, next }));
                (number, bytes) = (number + 1, document.as_bytes().len());
            }
            page.push(document.to_owned());
            after.clone_into(&mut position);
            Ok(is_wanted)
        };
        let outcome = reader.stream(&worker.key.0, &op, &mut add);
        origin.report(&reader.take_findings(), || cause_of_read(&op));
        let last = outcome.map_err(Failure::from).map(|()| OpReply::Found { documents: page, next: Vec::new() });
        let is_complete = is_wanted && self.deliver(query, number, last);
        // A query that was not read to its end has expired, or has been replaced by the pending one.
        self.pending.is_some() || (is_complete && keep)
    }

    /// Waits until the client has taken a page. Returns false if it has expired or begun another query.
    fn deliver(&mut self, query: Id, number: u64, reply: Reply) -> bool {
        while let Some(ask) = self.next_ask() {
            let asked = &ask.request;
            if asked.query != query && asked.opens.is_some() {
                self.pending = Some(ask);
                return false;
            }
            if (asked.query, asked.page) != (query, number) {
                let _ = ask.reply.send(Err(lost()));
            } else if ask.reply.send(reply.clone()).is_ok() {
                self.sent = Some((query, number, reply));
                self.active_at.set(Instant::now());
                return true;
            }
        }
        false
    }

    /// The next request that does not repeat the last one; `None` once the cursor has expired.
    fn next_ask(&mut self) -> Option<Ask> {
        if let Some(ask) = self.pending.take() {
            return Some(ask);
        }
        loop {
            let ask = match self.worker.asks.recv_timeout(POLL_INTERVAL) {
                Ok(ask) => ask,
                Err(RecvTimeoutError::Timeout) if !self.worker.has_expired(self.active_at) => {
                    continue;
                }
                Err(_) => return None,
            };
            self.active_at.set(Instant::now());
            match &self.sent {
                Some((query, page, reply)) if (*query, *page) == (ask.request.query, ask.request.page) => {
                    let _ = ask.reply.send(reply.clone());
                }
                _ => return Some(ask),
            }
        }
    }
}
