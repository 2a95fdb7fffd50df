//! What only a development node records of an app: its requests for files, and the paths that its host name lacks.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use yunbase_base::call::{EndUser, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::request_id;
use yunbase_base::traffic::Kind;
use yunbase_files::FileRecord;
use yunbase_files::access::Observer;
use yunbase_insight::Recorder;
use yunbase_insight::traces::{Note, PATH, SITE_PATH, Span};
use yunbase_net::head;
use yunbase_rules::Action;

use super::replication::Replication;

/// Browsers ask for these by themselves.
const OF_BROWSERS: [&str; 3] = ["/favicon.ico", "/apple-touch-icon", "/.well-known/"];

/// Notes the requests of end users for files.
pub(super) fn file_observer(node: &Replication) -> Option<Arc<Observer>> {
    if !node.config.development_sign_in {
        return None;
    }
    let recorder = node.router.recorder().clone();
    let observer = move |env: &str,
                         user: &EndUser,
                         action: Action,
                         record: Option<&FileRecord>,
                         refusal: Option<&str>| {
        let operation = match action {
            Action::Read => "download",
            Action::Create => "upload",
            Action::Update => "replace",
            Action::Delete => "delete",
        };
        let is_own = record.map(|record| record.owner.as_ref().map(|owner| *owner == user.openid));
        let note = Note {
            target: FILES.to_owned(),
            operation: operation.to_owned(),
            is_by_id: record.is_some(),
            is_visitor: user.is_visitor(),
            matches_own: is_own == Some(Some(true)),
            matches_others: is_own == Some(Some(false)),
            matches_unowned: is_own == Some(None),
            is_refused: refusal.is_some(),
            reason: refusal.unwrap_or_default().to_owned(),
            ..Note::default()
        };
        (recorder.traces).add_note(env, &user.uid, note, None, now_ms());
    };
    Some(Arc::new(observer))
}

/// Records the requests to an environment's own host name that neither its site nor a function serves.
pub(super) fn with_missing_paths(node: &Replication, routes: Router) -> Router {
    let state = (node.router.recorder().clone(), node.map.clone());
    match node.config.development_sign_in {
        true => routes.layer(from_fn_with_state(state, record_missing)),
        false => routes,
    }
}

async fn record_missing(
    State((recorder, map)): State<(Arc<Recorder>, SharedMap)>,
    request: Request,
    next: Next,
) -> Response {
    let (parts, body) = request.into_parts();
    let env = head::env_of_host(&parts).filter(|env| map.has_env(env));
    let place = env.map(|env| (env.to_owned(), parts.uri.path().to_owned()));
    let has_route = parts.extensions.get::<MatchedPath>().is_some();
    let response = next.run(Request::from_parts(parts, body)).await;
    let action = match response.extensions().get::<Kind>() {
        Some(Kind::Sites) => SITE_PATH,
        None if !has_route => PATH,
        _ => return response,
    };
    if let Some((env, path)) = place
        && response.status() == StatusCode::NOT_FOUND
        && !OF_BROWSERS.iter().any(|start| path.starts_with(start))
        && recorder.traces.is_on(&env)
    {
        let span = Span {
            request_id: request_id(),
            action: action.to_owned(),
            target: path,
            code: ErrorCode::PathNotFound.as_str().to_owned(),
            message: "neither the site nor a function has this path".to_owned(),
            ..Span::default()
        };
        recorder.traces.add(&env, span, Duration::ZERO, now_ms());
    }
    response
}
