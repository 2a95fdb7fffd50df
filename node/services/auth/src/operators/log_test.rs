//! Tests of the retention and lookup of operator actions in the audit logs.

use yunbase_base::audit::limits::days_ms;
use yunbase_base::audit::record::Act;
use yunbase_base::testing::{ENV, Fixture, OTHER_ENV};

use super::testing::{node, origin};
use crate::audit::read::AuditQuery;

#[tokio::test]
async fn only_age_takes_entries_out() {
    let bed = Fixture::new();
    let operators = node(&bed);
    let audit = operators.audit();
    let act = || Act::new("key.create", "k");
    let origin = origin();
    audit.record(ENV, &origin, act(), "ok").await;
    assert_eq!(audit.remove_older(ENV, 30).await, Ok(0));
    bed.pass(days_ms(30));
    audit.record(ENV, &origin, act(), "ok").await;
    bed.pass(1);
    assert_eq!(audit.remove_older(ENV, 30).await, Ok(1));
    assert_eq!(audit.remove_older(OTHER_ENV, 30).await, Ok(0), "no log yet");
    assert!(audit.remove_older(ENV, 0).await.is_err(), "nothing is that old");
    let query = |by: &str, action: &str| AuditQuery { by: by.into(), action: action.into(), ..AuditQuery::default() };
    for (by, action, expected) in [
        ("", "", 1),
        ("key:test", "key", 1),
        ("test", "key.create", 1),
        ("operator:test", "", 0),
        ("other", "", 0),
        ("", "ke", 0),
        ("", "key.delete", 0),
    ] {
        let found = audit.read(ENV, &query(by, action)).await.unwrap();
        assert_eq!(found.len(), expected, "{by} {action}");
    }
}
