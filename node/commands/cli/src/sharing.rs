//! Which functions share a worker and which the node has closed to users, for `fn list` and `doctor`.

use tonic::Code;
use yunbase_base::policy::names::SHARED_WORKERS;
use yunbase_client::proto::Policy;
use yunbase_server_proto::workers_client::WorkersClient;
use yunbase_server_proto::{FunctionSharing, ListSharingRequest};

use crate::connection::Connection;
use crate::declarations::setting;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::language::Text;

/// Names the payment callbacks and push handlers that users cannot call, although they have no rule of their own.
pub(crate) fn closed_note(functions: &[FunctionSharing]) -> Option<Text> {
    let listed = functions.iter();
    let closed = listed.filter(|one| matches!(&*one.closed_as, "pay_callback" | "push_handler"));
    let names = Vec::from_iter(closed.map(|one| one.name.as_str())).join(", ");
    (!names.is_empty()).then(|| {
        crate::text!(
            "these functions are closed to users, because they would take a user's event for a payment notice or a pushed message: {names}; to open one, make it check SOURCE, and list `@wechat` and `@users` as its `callers`",
            "这些云函数会把用户的事件当作支付通知或推送消息，因此不对用户开放：{names}；如需开放，请让它检查 SOURCE，并在它的 `callers` 中列出 `@wechat` 和 `@users`"
        )
    })
}

/// Recommends shared workers for an environment with functions that could use them, unless its operator has decided.
pub(crate) fn note(policy: &Policy, functions: &[FunctionSharing], env: &str) -> Option<Text> {
    if setting(policy, SHARED_WORKERS)?.overridden {
        return None;
    }
    functions.iter().any(|one| one.reason == "policy").then(|| {
        crate::text!(
            "each concurrent call of a function takes a process; to save memory and cold starts, run `yunbase policy set {SHARED_WORKERS}=true --env {env}`, or set it to false if this is intended",
            "云函数的每个并发调用都占用一个进程；要节省内存并减少冷启动，请运行 `yunbase policy set {SHARED_WORKERS}=true --env {env}`；如确有需要，可将该项显式设为 false"
        )
    })
}

/// What the node has found out about each function. A node of an earlier release lists none.
pub async fn list(target: &Environment) -> Result<Vec<FunctionSharing>, CliError> {
    let connection = Connection::to(target.endpoints(), target.deadline(), target.credentials());
    let connection = connection.await?;
    let request = ListSharingRequest { env: target.env.clone(), name: String::new() };
    let request = connection.signed("Workers/ListSharing", request)?;
    let mut client = WorkersClient::new(connection.channel());
    match client.list_sharing(request).await {
        Ok(response) => Ok(response.into_inner().functions),
        Err(status) if status.code() == Code::Unimplemented => Ok(Vec::new()),
        Err(status) => Err(status.into()),
    }
}
