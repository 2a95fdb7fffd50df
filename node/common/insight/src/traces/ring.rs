//! The latest spans of each environment, within one limit on memory. A busy environment displaces only its own spans, unless
//! others hold more than it does.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use prost::Message as _;

use super::Span;

/// The overhead of a span's allocations.
const ALLOCATION_BYTES: usize = 128;
/// How far back the requests of a failed call are looked for. Earlier ones stay with the successful spans.
const CHILDREN_SCAN_MAX: usize = 2000;

pub(super) struct Rings {
    rings: HashMap<String, Ring>,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Default)]
struct Ring {
    /// In the order in which they ended.
    spans: VecDeque<Arc<Span>>,
    bytes: usize,
}

pub(super) fn bytes_of(span: &Span) -> usize {
    size_of::<Span>() + ALLOCATION_BYTES + span.encoded_len()
}

fn ended_at_ms(span: &Span) -> i64 {
    span.started_at_ms.saturating_add_unsigned(span.took_us / 1000)
}

impl Ring {
    /// Removes the oldest span, and returns its size.
    fn pop(&mut self) -> usize {
        let bytes = self.spans.pop_front().map_or(0, |span| bytes_of(&span));
        self.bytes -= bytes;
        if self.spans.len() < self.spans.capacity() / 4 {
            self.spans.shrink_to_fit();
        }
        bytes
    }
}

impl Rings {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { rings: HashMap::new(), bytes: 0, bytes_max }
    }

    pub(super) fn push(&mut self, env: &str, span: Arc<Span>) {
        let fair_bytes = self.bytes_max / self.rings.len().max(1);
        let own = match self.rings.get_mut(env) {
            Some(ring) => ring,
            None => self.rings.entry(env.to_owned()).or_default(),
        };
        let bytes = bytes_of(&span);
        own.spans.push_back(span);
        own.bytes += bytes;
        self.bytes += bytes;
        while self.bytes > self.bytes_max && own.bytes > fair_bytes && own.spans.len() > 1 {
            self.bytes -= own.pop();
        }
        while self.bytes > self.bytes_max
            && let Some(largest) = self.rings.values_mut().max_by_key(|ring| ring.bytes)
        {
            self.bytes -= largest.pop();
        }
    }

    /// Removes the spans of the requests that `call` made.
    pub(super) fn take_children(&mut self, env: &str, call: &Span) -> Vec<Arc<Span>> {
        let Some(ring) = self.rings.get_mut(env) else {
            return Vec::new();
        };
        let latest = ring.spans.iter().rev().take(CHILDREN_SCAN_MAX);
        let count = latest.take_while(|span| ended_at_ms(span) >= call.started_at_ms - 1).count();
        let during = ring.spans.drain(ring.spans.len() - count..);
        let (children, others): (Vec<_>, Vec<_>) = during.partition(|span| span.parent_id == call.call_id);
        ring.spans.extend(others);
        let bytes: usize = children.iter().map(|span| bytes_of(span)).sum();
        ring.bytes -= bytes;
        self.bytes -= bytes;
        children
    }

    /// Removes the spans that ended before the time that `limit_ms` gives for their environment.
    pub(super) fn drop_before(&mut self, limit_ms: impl Fn(&str) -> i64) {
        self.rings.retain(|env, ring| {
            let limit_ms = limit_ms(env);
            while ring.spans.front().is_some_and(|span| ended_at_ms(span) < limit_ms) {
                self.bytes -= ring.pop();
            }
            !ring.spans.is_empty()
        });
    }

    pub(super) fn remove(&mut self, env: &str, is_removed: impl Fn(&Span) -> bool) {
        if let Some(ring) = self.rings.get_mut(env) {
            ring.spans.retain(|span| !is_removed(span));
            let bytes = ring.spans.iter().map(|span| bytes_of(span)).sum();
            self.bytes -= std::mem::replace(&mut ring.bytes, bytes) - bytes;
        }
    }

    pub(super) fn copy_to(&self, env: &str, spans: &mut Vec<Arc<Span>>) {
        spans.extend(self.rings.get(env).into_iter().flat_map(|ring| &ring.spans).cloned());
    }
}
