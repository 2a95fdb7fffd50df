//! Runs one step of a deploy for several functions at a time.

use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt as _};

/// Functions at a time, on a machine with enough processors. Each needs temporary disk space for its package.
const FUNCTIONS_MAX: usize = 4;

/// The results of `steps`, in their order. The first runs alone, so that the others find its dependencies unpacked.
pub(super) fn overlapped<'a, T: Send + 'a>(steps: Vec<BoxFuture<'a, T>>) -> BoxStream<'a, T> {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let mut steps = steps.into_iter();
    let first = stream::iter(steps.next()).buffered(1);
    let rest = stream::iter(steps).buffered(processors.min(FUNCTIONS_MAX));
    first.chain(rest).boxed()
}
