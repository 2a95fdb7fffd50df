//! Tests of the requests that the service rejects before doing any work.

use yunbase_auth::operators::testing::{grant, node};
use yunbase_base::roles::Role;
use yunbase_base::testing::ENV;
use yunbase_protocol::proto::SourceFile;

use super::wire::{request_id, source_deployment};
use super::*;
use crate::testing::Kit;

#[test]
fn source_is_sent_in_one_way_and_whole() {
    let file = |text: Option<&str>| SourceFile { path: "index.js".to_owned(), bytes: 0, text: text.map(str::to_owned) };
    let parsed = |zip: usize, files: Vec<SourceFile>| {
        source_deployment(proto::DeploySourceRequest {
            zip: vec![0; zip].into(),
            files,
            ..proto::DeploySourceRequest::default()
        })
    };
    assert!(parsed(0, vec![]).is_ok_and(|parsed| parsed.code.is_none()));
    assert!(parsed(1, vec![]).is_ok_and(|parsed| parsed.code.is_some()));
    assert!(parsed(0, vec![file(Some(""))]).is_ok_and(|parsed| parsed.code.is_some()));
    for (refused, part) in [
        (parsed(1, vec![file(Some(""))]), "not both"),
        (parsed(0, vec![file(None)]), "\"index.js\" has no text"),
        (parsed((10 << 20) + 1, vec![]), "`yunbase fn deploy`"),
    ] {
        let refused = refused.unwrap_err();
        assert!(refused.message.contains(part), "{refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_id_that_is_none_is_refused_and_the_call_does_not_run() {
    let kit = Kit::new().await;
    let operators = node(&kit.documents);
    let owner = vec![grant(Role::Owner, None)];
    operators.newcomer(&kit.documents, "root", owner).await;
    let token = operators.enter("root").await.access_token;
    let service = kit.service(operators);
    let call = async |id: &str| {
        let mut request = Request::new(proto::InvokeFunctionRequest {
            env: ENV.to_owned(),
            name: "never".to_owned(),
            request_id: id.to_owned(),
            ..proto::InvokeFunctionRequest::default()
        });
        let bearer = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", bearer);
        service.invoke(request).await.unwrap_err()
    };
    let refused = call("order 7").await;
    assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    assert!(refused.message().contains("request id"), "{refused:?}");
    assert_eq!(call("order-7").await.code(), tonic::Code::NotFound);
    assert_eq!(request_id("order-7"), Ok("order-7".to_owned()));
    assert!(request_id(&"7".repeat(129)).is_err());
}
