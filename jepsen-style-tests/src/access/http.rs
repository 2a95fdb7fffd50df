//! The HTTP API of the official packages, as far as workloads need it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use super::{ANSWER_MAX, Access};

const PREFIX: &str = "/v1/database/instances/(default)/databases/(default)";
/// Codes that are the last word on a write. Whoever applies writes in their order refuses it, whatever was tried before; or the
/// transaction was gone before anybody could commit it. Any other code may be about a second attempt of the node's, of whose first
/// nobody knows: no room on the disk of the new leader, too many requests, no time, no session.
const FINAL_CODES: [&str; 3] =
    ["DATABASE_TRANSACTION_CONFLICT", "DATABASE_TRANSACTION_NOT_EXIST", "DATABASE_DUPLICATE_WRITE"];
/// The kind of the failure for a revoked session, whose code is that of any invalid token.
const SESSION_ENDED: &str = "session_ended";

/// Why a request did not do what it should.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failed {
    /// Nothing has happened and nothing will: a node said so, with this code.
    Refused(String),
    /// Nobody can tell.
    Unknown(String),
}

impl Failed {
    /// What an answer with this code means.
    fn of_code(code: Option<&str>) -> Self {
        match code {
            Some(code) if FINAL_CODES.contains(&code) => Self::Refused(code.to_owned()),
            code => Self::Unknown(code.unwrap_or("an answer without a code").to_owned()),
        }
    }
}

/// A client of one node at a time.
#[derive(Clone)]
pub struct Http {
    client: Client<HttpConnector, Full<Bytes>>,
    urls: Arc<Vec<String>>,
    at: Arc<AtomicUsize>,
    authorization: String,
}

impl Http {
    /// Begins with the node of index `first`.
    pub(super) fn new(access: &Access, first: usize) -> Self {
        Self {
            client: Client::builder(TokioExecutor::new()).build_http(),
            urls: Arc::new(access.urls.clone()),
            at: Arc::new(AtomicUsize::new(first)),
            authorization: format!("Bearer {}.{}", access.secret_id, access.secret_key),
        }
    }

    /// One request, never repeated.
    pub async fn call(&self, method: &str, path: &str, body: Option<Value>) -> Result<Value, Failed> {
        let (path, headers) = (format!("{PREFIX}{path}"), [("authorization", self.authorization.as_str())]);
        self.request(method, &path, &headers, body).await
    }

    /// Calls a function once, as the administrator.
    pub(crate) async fn invoke(&self, function: &str, event: Value) -> Result<Value, Failed> {
        let (path, headers) = (format!("/v1/functions/{function}"), [("authorization", self.authorization.as_str())]);
        self.request("POST", &path, &headers, Some(event)).await
    }

    /// Whether a node accepts the session of an end user's access token for a query.
    pub(crate) async fn accepts(&self, token: &str, collection: &str) -> Result<bool, Failed> {
        let (path, bearer) = (format!("{PREFIX}/collections/{collection}/documents"), format!("Bearer {token}"));
        match self.request("GET", &path, &[("authorization", &bearer)], None).await {
            Err(Failed::Refused(why)) if why == SESSION_ENDED => Ok(false),
            outcome => outcome.map(|_| true),
        }
    }

    /// One request to any path, never repeated.
    pub(crate) async fn request(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<Value>,
    ) -> Result<Value, Failed> {
        let at = self.at.load(Ordering::Relaxed);
        let url = &self.urls[at % self.urls.len()];
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let with = |request: http::request::Builder, (name, value): &(&str, &str)| request.header(*name, *value);
        let request = headers
            .iter()
            .fold(http::Request::builder(), with)
            .method(method)
            .uri(format!("{url}{path}"))
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from(body)))
            .map_err(|error| Failed::Refused(error.to_string()))?;
        let answered = async {
            let response = self.client.request(request).await.map_err(lost)?;
            let is_fine = response.status().is_success();
            if response.headers().get("x-yunbase-kind").is_some_and(|kind| kind == SESSION_ENDED) {
                return Err(Failed::Refused(SESSION_ENDED.to_owned()));
            }
            if response.status() == http::StatusCode::NO_CONTENT {
                return Ok((true, Value::Null));
            }
            let body = response.into_body().collect().await.map_err(lost)?;
            let body: Value = serde_json::from_slice(&body.to_bytes()).map_err(lost)?;
            Ok((is_fine, body))
        };
        let failed = match tokio::time::timeout(ANSWER_MAX, answered).await {
            Ok(Ok((true, body))) => return Ok(body),
            Ok(Err(refused @ Failed::Refused(_))) => return Err(refused),
            Ok(Ok((false, body))) => match Failed::of_code(body["code"].as_str()) {
                refused @ Failed::Refused(_) => return Err(refused),
                unknown => unknown,
            },
            Ok(Err(lost)) => lost,
            Err(_) => Failed::Unknown("no answer in time".to_owned()),
        };
        // Perhaps this node is gone: the next request goes to another.
        let _ = self.at.compare_exchange(at, at + 1, Ordering::Relaxed, Ordering::Relaxed);
        Err(failed)
    }

    /// The next request goes to the next node.
    pub fn to_next_node(&self) {
        self.at.fetch_add(1, Ordering::Relaxed);
    }

    /// What a socket for watches of an environment needs: its address and a ticket.
    pub async fn sign_socket(&self, env: &str) -> Option<Value> {
        let url = &self.urls[self.at.load(Ordering::Relaxed) % self.urls.len()];
        let key = self.authorization.trim_start_matches("Bearer ");
        let body = json!({ "action": "auth.wsWebSign", "env": env, "access_token": key });
        let request = http::Request::post(format!("{url}/web"))
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from(body.to_string())))
            .ok()?;
        let response = self.client.request(request).await.ok()?;
        let body = response.into_body().collect().await.ok()?.to_bytes();
        let mut answer: Value = serde_json::from_slice(&body).ok()?;
        Some(answer["data"].take()).filter(|data| !data.is_null())
    }

    /// Opens a transaction.
    pub async fn begin(&self) -> Result<Transaction<'_>, Failed> {
        let began = self.call("POST", "/transactions", None).await?;
        match began["transactionId"].as_str() {
            Some(id) => Ok(Transaction { http: self, id: id.to_owned() }),
            None => Err(Failed::Unknown("a transaction without an id".to_owned())),
        }
    }
}

fn lost(error: impl std::error::Error) -> Failed {
    Failed::Unknown(error.to_string())
}

/// An open transaction.
pub struct Transaction<'h> {
    http: &'h Http,
    id: String,
}

impl Transaction<'_> {
    /// The document with this `_id`, if there is one.
    pub async fn get(&self, collection: &str, id: &str) -> Result<Option<Value>, Failed> {
        let found = self.find(collection, &json!({ "_id": id })).await?;
        Ok(found.into_iter().next())
    }

    /// The documents that a query finds.
    pub async fn find(&self, collection: &str, query: &Value) -> Result<Vec<Value>, Failed> {
        let query =
            percent_encoding::utf8_percent_encode(&query.to_string(), percent_encoding::NON_ALPHANUMERIC).to_string();
        let path = format!("/collections/{collection}/documents?limit=1000&query={query}&transactionId={}", self.id);
        let found = self.http.call("GET", &path, None).await?;
        Ok(found["list"].as_array().cloned().unwrap_or_default())
    }

    /// Updates the document with this `_id`, or makes it.
    pub async fn upsert(&self, collection: &str, id: &str, update: Value) -> Result<(), Failed> {
        let body = json!({
            "query": { "_id": id }, "data": update, "multi": false, "upsert": true,
            "replaceMode": false, "transactionId": self.id,
        });
        let path = format!("/collections/{collection}/documents");
        self.http.call("PATCH", &path, Some(body)).await.map(drop)
    }

    /// Ends it, with effect or without.
    pub async fn commit(self) -> Result<(), Failed> {
        let path = format!("/transactions/{}/commit", self.id);
        self.http.call("POST", &path, None).await.map(drop)
    }

    /// Ends it without effect, if anybody hears of it; else its time ends it.
    pub async fn rollback(self) {
        let path = format!("/transactions/{}/rollback", self.id);
        let _ = self.http.call("POST", &path, None).await;
    }
}

/// An integer in canonical EJSON or plain JSON.
pub fn number(value: &Value) -> Option<i64> {
    ["$numberInt", "$numberLong", "$numberDouble"]
        .iter()
        .find_map(|name| value[*name].as_str())
        .and_then(|text| text.parse::<f64>().ok())
        .or_else(|| value.as_f64())
        .map(|number| number as i64)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_the_last_word_on_a_write_says_that_it_did_not_happen() {
        let refused = |code| matches!(Failed::of_code(Some(code)), Failed::Refused(_));
        assert!(refused("DATABASE_TRANSACTION_CONFLICT"));
        for code in [
            "RESOURCE_INSUFFICIENT",
            "EXCEED_CONCURRENT_REQUEST_LIMIT",
            "EXCEED_REQUEST_SIZE_LIMIT",
            "SESSION_EXPIRED",
            "SERVER_TIMEOUT",
            "DATABASE_TRANSACTION_FAIL",
            "SYS_ERR",
        ] {
            assert!(!refused(code), "{code}");
        }
        assert_matches!(Failed::of_code(None), Failed::Unknown(_));
    }
}
