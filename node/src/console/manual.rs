//! Serves the manual (`yunbase-manual`) below `/console/manual/`. It is public, like the console's own files.

use std::sync::LazyLock;

use axum::extract::Query;
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use bytes::Bytes;
use serde::Deserialize;
use tokio::sync::Semaphore;
use yunbase_base::identity::random_id;
use yunbase_manual::Language;
use yunbase_manual::site::{self, Route};
use yunbase_net::compression;

use super::assets::Assets;
use super::{FILE_POLICY, guarded, policy};

static FILES: LazyLock<Assets> =
    LazyLock::new(|| Assets::new(site::files().map(|(path, content)| (path.to_owned(), Bytes::from_static(content)))));

/// Anyone may ask for pages, so they are rendered one at a time, and not on the threads that serve apps.
static RENDERING: Semaphore = Semaphore::const_new(1);

#[derive(Deserialize)]
struct Search {
    q: String,
}

pub(super) async fn respond(route: Route, request: &Parts) -> Response {
    match route {
        Route::Root => {
            let languages = request.headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
            Redirect::temporary(&site::home(languages.unwrap_or_default())).into_response()
        }
        Route::File(path) => match FILES.answer(&path, &request.headers) {
            Some(file) => guarded(file, FILE_POLICY),
            None => StatusCode::NOT_FOUND.into_response(),
        },
        Route::Page(language, name) => {
            let query = Query::<Search>::try_from_uri(&request.uri).map(|Query(search)| search.q).unwrap_or_default();
            let mut response = page(language, name, query).await;
            compression::allow(&mut response);
            guarded(response, &policy(&random_id(), ""))
        }
    }
}

async fn page(language: Language, name: String, query: String) -> Response {
    let permit = RENDERING.acquire().await;
    let rendered = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        site::render(language, &name, &query)
    });
    match rendered.await {
        Ok(Ok(html)) => Html(html).into_response(),
        Ok(Err(html)) => (StatusCode::NOT_FOUND, Html(html)).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}
