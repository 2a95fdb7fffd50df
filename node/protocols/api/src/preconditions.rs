//! The headers of conditional requests: `ETag`, `If-Match`, `If-None-Match` and `Idempotency-Key`.
//!
//! This layer only tells [`yunbase_base::system_store::precondition`] what a method is about. The store enforces the condition.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::precondition::Subject::{Custom, Record, Records};
use yunbase_base::system_store::precondition::{Condition, Guard, Revision, Subject};
use yunbase_net::middleware::Next;
use yunbase_net::status::status_of;
use yunbase_protocol::status::REQUEST_ID;

const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// Things with names: where they are stored, the methods that read them, and those that create, replace or remove one.
#[rustfmt::skip]
const NAMED: &[(Subject, &[&str], &[&str])] = &[
    (Custom, &["Alerts/ListAlertReceivers"], &["Alerts/SetAlertReceiver", "Alerts/RemoveAlertReceiver"]),
    (Custom, &["Cluster/ListEnvironments"], &["Cluster/CreateEnvironment", "Deletions/DeleteEnvironment"]),
    (Custom, &["Deletions/ListDeletedEnvironments"], &["Deletions/PurgeEnvironment"]),
    (Record("backup_schedule", "backup_schedule"), &["Backups/GetBackupSchedule"], &["Backups/SetBackupSchedule", "Backups/RemoveBackupSchedule"]),
    (Record("backup_schedule", "drills"), &["Restores/ListDrills"], &["Restores/SetDrillInterval"]),
    (Record("backup_schedule", "transfer"), &["Restores/GetTransferSettings"], &["Restores/SetTransferSettings"]),
    (Records("forms"), &["Forms/ListForms"], &["Forms/SetForm", "Forms/RemoveForm"]),
    (Records("operators"), &["Operators/ListOperators"], &["Operators/SetOperatorRoles", "Operators/SetOperatorPassword", "Operators/RemoveOperator"]),
    (Records("operator_wechat_settings"), &["WechatSignIn/GetWechatSignIn"], &["WechatSignIn/SetWechatSignIn"]),
    (Records("policies"), &["Policies/GetPolicy"], &["Policies/UpdatePolicy"]),
    (Records("_sys.ai_providers"), &["Upstreams/ListAiProviders"], &["Upstreams/SetAiProvider", "Upstreams/RemoveAiProvider"]),
    (Records("_sys.code_senders"), &["CodeSenders/ListCodeSenders"], &["CodeSenders/SetCodeSender", "CodeSenders/RemoveCodeSender"]),
    (Records("_sys.functions"), &["Functions/Describe"], &["Functions/DeploySource", "Functions/Configure", "Functions/Rollback", "Functions/Delete"]),
    (Records("_sys.pay_merchants"), &["Wechat/ListPayMerchants"], &["Wechat/SetPayMerchant", "Wechat/RemovePayMerchant"]),
    (Records("_sys.providers"), &["Auth/ListWechat"], &["Auth/SetWechat"]),
    (Records("_sys.services"), &["Upstreams/ListServices"], &["Upstreams/SetService", "Upstreams/RemoveService"]),
    (Record("_sys.site", "site"), &["Sites/Describe"], &["Sites/Deploy", "Sites/Rollback", "Sites/Delete"]),
    (Records("_sys.wechat_methods"), &["Wechat/ListOpenApiMethods"], &["Wechat/SetOpenApiMethod", "Wechat/RemoveOpenApiMethod"]),
    (Records("_sys.wechat_push"), &["MessagePush/ListPushApps"], &["MessagePush/SetPushApp", "MessagePush/RemovePushApp"]),
];

/// Things whose ids the server chooses, and the methods that create one.
const UNNAMED: &[(Subject, &str)] = &[
    (Records("keys"), "Cluster/CreateKey"),
    (Records("_sys.sessions"), "PublishableKeys/CreatePublishableKey"),
    (Records("_sys.ticket_keys"), "Auth/CreateTicketKey"),
];

/// The layer in front of the gRPC services.
pub(crate) async fn enforce(request: Request, services: Next) -> Response {
    let path = request.uri().path();
    let method = path.strip_prefix("/yunbase.v1.").unwrap_or(path);
    let (subject, condition) = match terms(method, request.headers()) {
        Ok(Some(terms)) => terms,
        Ok(None) => return services.run(request).await,
        Err(message) => return status_of(Failure::new(ErrorCode::InvalidParam, message, Retry::Never), "").into_http(),
    };
    let is_read = condition.is_none();
    let guard = Guard::new(subject, condition);
    let mut response = guard.scope(services.run(request)).await;
    // Services convert failures in their own ways, but a refusal must be the same from every method.
    if let Some(refusal) = guard.refusal() {
        let request_id = response.headers().get(REQUEST_ID).and_then(|id| id.to_str().ok());
        return status_of(refusal, request_id.unwrap_or_default()).into_http();
    }
    // A status among the headers is that of a failure.
    if is_read
        && !response.headers().contains_key("grpc-status")
        && let Ok(tag) = HeaderValue::try_from(format!("\"{}\"", guard.revision()))
    {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}

/// The subject of a read, or the subject and the condition of a conditional write. A condition that the method would ignore is an error.
fn terms(method: &str, headers: &HeaderMap) -> Result<Option<(Subject, Option<Condition>)>, String> {
    // The database checks the revisions of collections itself.
    if method == "Data/Execute"
        && !headers.contains_key(header::IF_NONE_MATCH)
        && !headers.contains_key(IDEMPOTENCY_KEY)
    {
        return Ok(None);
    }
    let Some(condition) = condition_of(headers)? else {
        return Ok(NAMED.iter().find(|(_, reads, _)| reads.contains(&method)).map(|(subject, ..)| (*subject, None)));
    };
    let subject = if matches!(condition, Condition::Once(_)) {
        let row = UNNAMED.iter().find(|(_, create)| *create == method);
        row.map(|(subject, _)| *subject).ok_or(
            "this method does not take the header `Idempotency-Key`; to have a write applied once, send `session` and `sequence` to `Data/Execute`, or `requestId` to `Functions/Invoke`",
        )?
    } else {
        let row = NAMED.iter().find(|(.., writes)| writes.contains(&method));
        row.map(|(subject, ..)| *subject)
            .ok_or("this method does not take the headers `If-Match` and `If-None-Match`; omit them")?
    };
    Ok(Some((subject, Some(condition))))
}

fn condition_of(headers: &HeaderMap) -> Result<Option<Condition>, String> {
    match (headers.get(header::IF_MATCH), headers.get(header::IF_NONE_MATCH), headers.get(IDEMPOTENCY_KEY)) {
        (None, None, None) => Ok(None),
        (Some(tag), None, None) => {
            let tag = String::from_utf8_lossy(tag.as_bytes());
            // A proxy that compresses a response marks its tag as weak.
            let text = tag.trim_start_matches("W/").strip_prefix('"').and_then(|text| text.strip_suffix('"'));
            match text.and_then(Revision::parse) {
                Some(revision) => Ok(Some(Condition::Unchanged(revision))),
                None => Err(format!("`If-Match` is `{tag:.40}`; send the `ETag` of a read, with its quotes")),
            }
        }
        (None, Some(tag), None) if tag.as_bytes() == b"*" => Ok(Some(Condition::Absent)),
        (None, None, Some(key)) if !key.is_empty() => Ok(Some(Condition::Once(key.as_bytes().to_vec()))),
        _ => Err("send only one of `If-Match: TAG`, `If-None-Match: *` and `Idempotency-Key: KEY`".to_owned()),
    }
}
