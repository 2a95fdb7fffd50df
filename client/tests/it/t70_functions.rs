//! Cloud functions: changed once, called once, and logs that go on where a connection broke off.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use yunbase_client::ErrorKind;
use yunbase_client::functions::{DeployedFunction, Functions, LogQuery, Settings};
use yunbase_client::testing::fake::{Fake, FileFault};

async fn started(names: &[&str]) -> (Fake, Functions) {
    let fake = Fake::start(1).await;
    let builder = fake.builder().deadline(Duration::from_secs(5));
    let functions = builder.connect_lazily().unwrap().functions();
    let deployed = names.iter().map(|name| deployed(name, 0)).collect();
    functions.deploy(deployed, false).await.unwrap();
    (fake, functions)
}

fn deployed(name: &str, base: u64) -> DeployedFunction {
    DeployedFunction { name: name.to_owned(), package_path: "p/d1.tar".into(), base, ..DeployedFunction::default() }
}

fn count(fake: &Fake, method: &str) -> usize {
    fake.functions().requests.iter().filter(|seen| **seen == method).count()
}

#[tokio::test]
async fn a_change_whose_answer_is_lost_is_not_sent_again() {
    let (fake, functions) = started(&["pay"]).await;
    fake.fault_functions([FileFault::LoseAnswer]);
    let error = functions.deploy(vec![deployed("pay", 1)], false).await.unwrap_err();
    assert!(error.is_unknown());
    assert_eq!((count(&fake, "Deploy"), fake.functions().live("pay")), (2, 2));
    fake.fault_functions([FileFault::LoseAnswer]);
    assert!(functions.rollback("pay", Some(1)).await.unwrap_err().is_unknown());
    // What certainly did not happen is repeated.
    fake.fault_functions([FileFault::Unavailable]);
    assert!(functions.delete("pay").await.unwrap());
}

#[tokio::test]
async fn a_conflict_is_a_refusal() {
    let (_fake, functions) = started(&["pay"]).await;
    let error = functions.deploy(vec![deployed("pay", 7)], false).await.unwrap_err();
    assert_eq!((error.kind(), error.code(), error.is_unknown()), (ErrorKind::Refused, "FUNCTION_CONFLICT", false));
}

#[tokio::test]
async fn only_a_named_call_is_asked_for_again() {
    let (fake, functions) = started(&["pay"]).await;
    fake.fault_functions([FileFault::LoseAnswer]);
    let error = functions.invoke("pay", "{}", None).await.unwrap_err();
    assert!(error.is_unknown() && count(&fake, "Invoke") == 1);
    fake.fault_functions([FileFault::LoseAnswer]);
    let called = functions.invoke("pay", "[1]", Some("r1")).await.unwrap();
    assert_eq!((called.result.as_ref(), called.entry.unwrap().request_id.as_str()), (&b"[1]"[..], "r1"));
    assert_eq!(count(&fake, "Invoke"), 3);
}

#[tokio::test]
async fn logs_that_are_followed_go_on_and_tell_each_call_once() {
    let (fake, functions) = started(&["pay"]).await;
    for id in ["r1", "r2", "r3"] {
        functions.invoke("pay", "{}", Some(id)).await.unwrap();
    }
    fake.fault_functions([FileFault::CutAfter(2)]);
    let followed = functions.logs(LogQuery::of("pay").following()).take(3);
    let followed: Vec<_> = followed.map_ok(|call| call.request_id).try_collect().await.unwrap();
    assert_eq!(followed, ["r1", "r2", "r3"]);
    // Without following, half of the logs would pass for all.
    fake.fault_functions([FileFault::CutAfter(2)]);
    let told: Vec<_> = functions.logs(LogQuery::of("pay")).collect().await;
    assert!(told.len() == 3 && told[2].is_err());
}

#[test]
fn secrets_do_not_reach_a_log() {
    let settings = Settings { secrets: vec![("KEY".into(), "hush".into())], ..Settings::default() };
    let text = format!("{settings:?}");
    assert!(text.contains("KEY") && !text.contains("hush"), "{text}");
}
