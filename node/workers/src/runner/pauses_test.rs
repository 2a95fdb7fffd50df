//! The pauses of a call count against none of its limits.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use yunbase_base::functions::pause::Paused;

use super::kit_test::{Hold, Kit, LONG, SLEEPS, invocation};
use crate::call::{Invocation, Reason, Version};

struct Fixed(Duration);

impl Paused for Fixed {
    fn paused(&self) -> Duration {
        self.0
    }
}

#[tokio::test]
async fn a_call_gets_exactly_the_time_of_its_pauses() {
    let timeout = Duration::from_millis(50);
    for is_shared in [false, true] {
        let kit = Kit::sharing(is_shared, |_| {}).await;
        let version = Arc::new(Version { timeout, ..kit.package("sleeps", &[("index.js", SLEEPS)]) });
        let call = async |paused, invocation: Invocation| {
            kit.runner.clone().pausing(Arc::new(Fixed(paused))).call(&version, invocation).await
        };
        call(LONG, invocation(&json!(500), "")).await.unwrap();

        let (hold, paused, began) = (Hold::new().unwrap(), Duration::from_millis(400), Instant::now());
        let error = call(paused, invocation(&json!(hold.path()), "")).await.unwrap_err();
        assert_eq!(error.reason, Reason::TimedOut(timeout));
        assert!(began.elapsed() >= timeout + paused);
    }
}
