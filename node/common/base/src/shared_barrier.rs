//! Lets the reads of one request share a read barrier.
//!
//! A read is linearizable if its replica has passed a barrier since the client sent the request. An end user's query
//! reads the user's session first, so the query itself needs no second round to the leader.
//!
//! The same holds for a function's query, if the replica has passed a barrier since the function last received news from outside.

use std::cell::Cell;
use std::time::Instant;

use yunbase_consensus_types::GroupId;

tokio::task_local! {
    static STATE: Cell<State>;
    static BACKDATED: (Instant, Cell<State>);
}

/// What a backdated request has done.
pub struct Reads {
    /// It wrote nothing.
    pub is_read_only: bool,
    /// Its response reflects nothing later than this, except for what this node's replica contains.
    pub informed: Instant,
}

/// Runs a request whose sender has learned nothing from outside since `since`, as if it had been sent then.
pub async fn backdated<F: Future>(since: Instant, request: F) -> (F::Output, Reads) {
    let observed = async {
        let output = request.await;
        let state = BACKDATED.with(|(_, state)| state.get());
        let informed = match state {
            State::Passed(_) => since,
            State::Called(informed) => informed,
            State::Unshared | State::Shared => Instant::now(),
        };
        (output, Reads { is_read_only: state != State::Unshared, informed })
    };
    BACKDATED.scope((since, Cell::new(State::Unshared)), observed).await
}

/// Runs a read that may rely on any barrier which began at `since` or later. It declares nothing about the request around it.
pub async fn read_since<F: Future>(since: Instant, read: F) -> F::Output {
    let read = scope(async {
        declare_read_only();
        read.await
    });
    backdated(since, read).await.0
}

/// When the current request counts as sent, if it is backdated and writes nothing.
pub fn backdated_to() -> Option<Instant> {
    let since = |(since, state): &(Instant, Cell<State>)| (state.get() != State::Unshared).then_some(*since);
    BACKDATED.try_with(since).ok()?
}

/// When the current request counts as sent, if it is backdated.
pub fn sent_at() -> Option<Instant> {
    BACKDATED.try_with(|(since, _)| *since).ok()
}

/// Outside a scope, nothing is shared.
fn set(next: State) {
    if STATE.try_with(|state| state.set(next)).is_ok() {
        let _ = BACKDATED.try_with(|(_, state)| state.set(next));
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Unshared,
    Shared,
    Passed(GroupId),
    /// See [`declare_read_only_call`].
    Called(Instant),
}

/// Runs one request.
pub fn scope<F: Future>(request: F) -> impl Future<Output = F::Output> {
    STATE.scope(Cell::new(State::Unshared), request)
}

/// Declares that the current request writes nothing. Otherwise its reads share no barrier, because they could miss its writes.
pub fn declare_read_only() {
    if STATE.try_with(Cell::get) == Ok(State::Unshared) {
        set(State::Shared);
    }
}

/// Declares that the current request has only called a function, which wrote nothing and last received news from outside at `informed`.
pub fn declare_read_only_call(informed: Instant) {
    set(State::Called(informed));
}

/// Whether the current request has passed a barrier on this node's replica of `group`.
pub fn has_passed(group: GroupId) -> bool {
    STATE.try_with(Cell::get) == Ok(State::Passed(group))
}

/// Records that it has.
pub fn pass(group: GroupId) {
    if STATE.try_with(Cell::get).is_ok_and(|state| state != State::Unshared) {
        set(State::Passed(group));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_barrier_counts_for_one_group_of_one_read_only_request() {
        let request = |is_read_only| async move {
            if is_read_only {
                declare_read_only();
            }
            let before = has_passed(GroupId(1));
            pass(GroupId(1));
            [before, has_passed(GroupId(1)), has_passed(GroupId(2))]
        };
        for is_read_only in [true, true, false] {
            assert_eq!(scope(request(is_read_only)).await, [false, is_read_only, false]);
        }
        assert_eq!(request(true).await, [false; 3]);
    }

    #[tokio::test]
    async fn only_a_read_only_request_is_backdated() {
        let began = Instant::now();
        let since = began - Duration::from_secs(1);
        for (is_read_only, passes) in [(false, true), (true, false), (true, true)] {
            let request = async {
                if is_read_only {
                    declare_read_only();
                }
                if passes {
                    pass(GroupId(1));
                }
                backdated_to()
            };
            let (seen, reads) = backdated(since, scope(request)).await;
            assert_eq!(seen, is_read_only.then_some(since));
            assert_eq!((reads.is_read_only, reads.informed < began), (is_read_only, is_read_only && passes));
        }
        assert_eq!(backdated_to(), None);
    }

    #[tokio::test]
    async fn a_backdated_read_does_not_make_its_request_read_only() {
        let since = Instant::now();
        let (seen, reads) = backdated(since, scope(read_since(since, async { backdated_to() }))).await;
        assert_eq!((seen, reads.is_read_only), (Some(since), false));
    }

    #[tokio::test]
    async fn the_response_to_a_nested_call_is_as_recent_as_the_news_of_its_function() {
        let informed = Instant::now() - Duration::from_secs(1);
        let request = scope(async { declare_read_only_call(informed) });
        let ((), reads) = backdated(informed - Duration::from_secs(1), request).await;
        assert_eq!((reads.is_read_only, reads.informed), (true, informed));
    }
}
