//! The WebSocket connection: reads messages within limits, and closes when the client stops responding or the node
//! leaves service.

use std::sync::Arc;

use axum::extract::State;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use futures::stream::SplitStream;
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::watch;

use crate::hub::Hub;
use crate::metrics::Counted;
use crate::session::Session;
use crate::writer::Writer;

/// The server stops; every code but 3050 makes clients connect again, to this node or another.
const CLOSE_RESTART: (u16, &str) = (1012, "the node is shutting down");
const CLOSE_OUT_OF_SERVICE: (u16, &str) = (1012, "the node is out of service");
const CLOSE_IDLE: (u16, &str) = (4008, "idle timeout");
const CLOSE_NO_LOGIN: (u16, &str) = (4001, "LOGIN timeout");

/// `GET /realtime`. The query `?parts` asks for long messages in parts.
pub(super) async fn upgrade(State(hub): State<Arc<Hub>>, uri: Uri, upgrade: WebSocketUpgrade) -> Response {
    if hub.out_of_service().now_or_never().is_some() {
        let message = "this node is out of service; connect to another one";
        return (StatusCode::SERVICE_UNAVAILABLE, message).into_response();
    }
    let Ok(permit) = hub.sockets.clone().try_acquire_owned() else {
        let message = "this node has reached its socket limit; retry later";
        return (StatusCode::SERVICE_UNAVAILABLE, message).into_response();
    };
    let in_parts = uri.query() == Some("parts");
    let bytes_max = hub.limits.message_bytes_max;
    upgrade.max_message_size(bytes_max).max_frame_size(bytes_max).on_upgrade(move |socket| async move {
        Box::pin(run(hub, socket, in_parts)).await;
        drop(permit);
    })
}

async fn run(hub: Arc<Hub>, socket: WebSocket, in_parts: bool) {
    let _counted = Counted::new(&hub.counters, |counters| &counters.sockets);
    let session = Session::new(hub.clone());
    let (sink, mut stream) = socket.split();
    let writer = Writer { sink, outbox: &session.outbox, limits: &hub.limits, slow_budget: &hub.slow_budget, in_parts };
    tokio::select! {
        () = writer.run() => {}
        // The reader ends by closing the outbox, whose frame the client should see.
        () = async {
            read(&hub, &session, &mut stream).await;
            tokio::time::sleep(hub.limits.write_timeout).await;
        } => {}
    }
    session.end();
    // A connection that is dropped with something unread is reset, and the client may never see the close frame.
    let rest = async { while let Some(Ok(_)) = stream.next().await {} };
    let _ = tokio::time::timeout(hub.limits.close_timeout, rest).await;
}

async fn read(hub: &Hub, session: &Arc<Session>, stream: &mut SplitStream<WebSocket>) {
    let limits = &hub.limits;
    let mut stop = hub.stop.clone();
    let began = tokio::time::Instant::now();
    // Runs beside the reads, because a check can take seconds and clients expect their pings to be answered.
    let mut signed_out = Box::pin(session.close_on_sign_out());
    let mut out_of_service = hub.out_of_service();
    let mut heard = began;
    loop {
        let (silent_at, why) = if session.is_logged_in() {
            (heard + limits.idle_timeout, CLOSE_IDLE)
        } else {
            (began + limits.login_timeout, CLOSE_NO_LOGIN)
        };
        let message = tokio::select! {
            message = stream.next() => message,
            () = &mut signed_out => return,
            () = tokio::time::sleep_until(silent_at) => {
                session.outbox.close(why.0, why.1);
                return;
            }
            () = &mut out_of_service => {
                session.outbox.close(CLOSE_OUT_OF_SERVICE.0, CLOSE_OUT_OF_SERVICE.1);
                return;
            }
            () = stopped(&mut stop) => {
                session.outbox.close(CLOSE_RESTART.0, CLOSE_RESTART.1);
                return;
            }
        };
        heard = tokio::time::Instant::now();
        match message {
            Some(Ok(Message::Text(text))) => session.take(&text),
            // The protocol has text only; clients of other kinds may say it in bytes.
            Some(Ok(Message::Binary(bytes))) => match std::str::from_utf8(&bytes) {
                Ok(text) => session.take(text),
                Err(_) => {
                    session.outbox.close(1007, "messages must be JSON");
                    return;
                }
            },
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
            Some(Ok(Message::Close(_))) | None => {
                session.outbox.close(1000, "");
                return;
            }
            Some(Err(error)) => {
                tracing::debug!(%error, "realtime connection failed");
                session.outbox.close(1009, "the message is malformed or too large");
                return;
            }
        }
    }
}

async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that the node has gone, which comes to the same.
    let _ = stop.wait_for(|stopping| *stopping).await;
}
