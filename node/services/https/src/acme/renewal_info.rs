//! ACME Renewal Information (RFC 9773), by which an authority asks for an early renewal, as it does for a revocation.

use anyhow::Context as _;
use serde_json::Value;

use super::schedule::Window;
use super::{Acme, State};

impl Acme {
    /// The window for the certificate if the authority offers one, and when it wants to be asked again.
    pub(super) async fn renewal_info(&self, state: &State) -> anyhow::Result<(Option<Window>, Option<i64>)> {
        let (directory, _) = self.client.get_json(&self.options.directory).await?;
        let id = state.renewable().and_then(|one| one.renewal_id.as_ref());
        let Some((base, id)) = directory["renewalInfo"].as_str().zip(id) else {
            return Ok((None, None));
        };
        let url = format!("{}/{id}", base.trim_end_matches('/'));
        let (info, retry_after_ms) = self.client.get_json(&url).await?;
        let window = window_of(&info).context("the response has no valid `suggestedWindow`")?;
        if state.schedule.window != Some(window) {
            tracing::info!(
                start = %bson::DateTime::from_millis(window.start_ms),
                end = %bson::DateTime::from_millis(window.end_ms),
                "the ACME authority suggested a renewal window"
            );
        }
        Ok((Some(window), retry_after_ms))
    }
}

fn window_of(info: &Value) -> Option<Window> {
    let time = |name: &str| {
        let time = bson::DateTime::parse_rfc3339_str(info["suggestedWindow"][name].as_str()?);
        Some(time.ok()?.timestamp_millis())
    };
    let (start_ms, end_ms) = (time("start")?, time("end")?);
    (start_ms < end_ms).then_some(Window { start_ms, end_ms })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_window_must_end_after_its_start() {
        let start = "1970-01-01T00:00:01Z";
        let until = |end: &str| window_of(&json!({ "suggestedWindow": { "start": start, "end": end } }));
        let window = until("1970-01-01T08:00:02.500000001+08:00").unwrap();
        assert_eq!((window.start_ms, window.end_ms), (1000, 2500));
        assert_eq!([until(start), until("soon"), window_of(&json!([]))], [None; 3]);
    }
}
