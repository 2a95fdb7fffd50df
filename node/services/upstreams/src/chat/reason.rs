//! Finds the reason in a provider's error. Providers that copy OpenAI's answers seldom copy its errors.

use serde_json::Value;

/// Where the reason may be, as JSON pointers. The first text counts.
const PLACES: [&str; 10] = [
    "/error/message",
    "/error",
    "/message",
    "/msg",
    "/error_msg",
    "/errors/0/message",
    "/Response/Error/Message",
    "/detail",
    "/detail/message",
    "",
];

/// Whether `body` reports an error, even though it may have `choices`.
pub(super) fn is_error(body: &Value) -> bool {
    let status = body["base_resp"]["status_code"].as_i64();
    !body["error"].is_null() || status.is_some_and(|code| code != 0)
}

/// The body of an error response: JSON, one event, or plain text. A web page gives `null`.
pub(super) fn parse(body: &[u8]) -> Value {
    let text = String::from_utf8_lossy(body);
    let event = text.lines().find_map(|line| line.strip_prefix("data:"));
    let text = event.unwrap_or(&text).trim();
    serde_json::from_str(text).unwrap_or_else(|_| (!text.starts_with('<')).then_some(text).into())
}

pub(super) fn find(body: &Value) -> Option<String> {
    let body = body.get(0).unwrap_or(body);
    let status = (body["base_resp"]["status_code"] != 0).then_some("/base_resp/status_msg");
    let mut texts = PLACES.into_iter().chain(status).filter_map(|place| body.pointer(place)?.as_str());
    if let Some(text) = texts.find(|text| !text.is_empty()) {
        return Some(text.to_owned());
    }
    // FastAPI lists the invalid members of the request.
    let first = &body["detail"][0];
    Some(format!("{} at {}", first["msg"].as_str()?, first["loc"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_is_found_in_each_form() {
        let found = |body: &str| find(&parse(body.as_bytes()));
        for body in [
            r#"{"error": {"message": "why"}}"#,
            r#"[{"error": {"code": 400, "message": "why"}}]"#,
            r#"{"choices": null, "base_resp": {"status_code": 1008, "status_msg": "why"}}"#,
            r#"{"detail": "why"}"#,
            r#"{"error": "", "msg": "why"}"#,
            "event: error\ndata: {\"error\": \"why\"}\n\n",
            "why\n",
        ] {
            assert_eq!(found(body).as_deref(), Some("why"), "{body}");
        }
        assert_eq!(
            found(r#"{"detail": [{"loc": ["body", "model"], "msg": "Field required"}]}"#).unwrap(),
            r#"Field required at ["body","model"]"#
        );
        let success = r#"{"base_resp": {"status_code": 0, "status_msg": "success"}}"#;
        for body in ["", "{}", "<html>Not Found</html>", success] {
            assert_eq!(found(body), None, "{body}");
        }
    }
}
