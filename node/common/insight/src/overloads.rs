//! The cluster events that say when a node has refused requests for overload.

use prost::Message as _;
use yunbase_net::peer_proto::NoticedRequest;
use yunbase_protocol::proto::{ClusterEvent, EventsResponse};

use crate::{InsightPeers, Recorder};

const KIND: &str = "overloaded";

/// Records an overload of a function, or with empty names one of the whole node.
pub fn note(recorder: &Recorder, env: &str, function: &str, at_ms: i64) {
    recorder.notice(ClusterEvent {
        at_ms,
        kind: KIND.to_owned(),
        detail: function.to_owned(),
        env: env.to_owned(),
        ..ClusterEvent::default()
    });
}

/// One event for each node and function that has been overloaded since `since_ms`.
pub async fn of_cluster(recorder: &Recorder, others: &InsightPeers, since_ms: i64) -> Vec<ClusterEvent> {
    let responses = others.ask(|mut other| async move { other.noticed(NoticedRequest {}).await });
    let mut events = recorder.events();
    for (_, response) in responses.await {
        events.extend(EventsResponse::decode(response.answer).unwrap_or_default().events);
    }
    events.retain(|event| event.kind == KIND && event.at_ms >= since_ms);
    let key = |event: &ClusterEvent| (event.node, event.env.clone(), event.detail.clone());
    events.sort_by_key(key);
    events.dedup_by_key(|event| key(event));
    events
}
