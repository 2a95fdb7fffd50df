//! Signatures of multipart requests, as recorded from `wx-server-sdk` 1, 2 and 4.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use yunbase_base::call::Failure;
use yunbase_net::limits::Limits;

use super::{Proven, SignedRequest, authenticate_form};
use crate::fake_backend::Keys;
use crate::form::{self, Form};

#[derive(Clone, Deserialize)]
struct Recorded {
    client: String,
    now_ms: i64,
    target: String,
    headers: BTreeMap<String, String>,
    /// In base64.
    body: String,
}

impl Recorded {
    fn all() -> Vec<Self> {
        serde_json::from_str(include_str!("../testdata/forms.json")).unwrap()
    }

    /// Authenticates the request with `from` replaced by `to` in its headers and its body.
    fn authenticate(&self, from: &str, to: &str) -> Result<Proven, Failure> {
        let headers = self.headers.iter().map(|(name, value)| {
            let value = value.replace(from, to);
            (name.parse().unwrap(), value.parse().unwrap())
        });
        let headers: HeaderMap = headers.collect();
        let body = String::from_utf8(STANDARD.decode(&self.body).unwrap()).unwrap();
        let (body, limits) = (body.replace(from, to), Limits::default());
        let form = Form::parse(body.as_bytes(), &form::boundary(&headers).unwrap(), &limits)?;
        let (path, raw_query) = self.target.split_once('?').unwrap();
        let request = SignedRequest {
            method: "POST",
            host: &self.headers["host"],
            path,
            raw_query,
            headers: &headers,
            body: body.as_bytes(),
            members: &form.members(),
            whole_body: false,
        };
        authenticate_form(&request, &form.binary, &Keys, self.now_ms, &limits)
    }
}

#[test]
fn every_sdk_is_accepted_and_its_method_is_covered() {
    for recorded in Recorded::all() {
        let proven = recorded.authenticate("", "").map(|proven| proven.key_id);
        assert_eq!(proven.as_deref(), Ok("AKIDTEST"), "{}", recorded.client);
        for (from, to, why) in [
            ("\"apiName\"\r\n\r\n", "\"apiName\"\r\n\r\nx", "not match"),
            (";apiname", "", "does not cover"),
            (";apiname", ";apiname;apiname", "twice"),
        ] {
            let message = recorded.authenticate(from, to).unwrap_err().message;
            assert!(message.contains(why), "{}: {message}", recorded.client);
        }
    }
}

#[test]
fn a_tc3_signature_covers_the_binary_parts() {
    let mut all = Recorded::all();
    all.retain(|recorded| recorded.headers.contains_key("authorization"));
    assert_eq!(all.len(), 2);
    for recorded in all {
        for (from, to, why) in [
            ("\" a \"", "\" b \"", "not match"),
            (";requestdata", "", "does not cover"),
            (";apioptions", "", "does not cover"),
        ] {
            let message = recorded.authenticate(from, to).unwrap_err().message;
            assert!(message.contains(why), "{}: {message}", recorded.client);
        }
    }
}
