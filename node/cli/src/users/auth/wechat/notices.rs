//! `yunbase auth wechat notices`: the payment notices that their function has not accepted yet.

use bson::{Document, doc};
use clap::Args;
use serde_json::json;
use yunbase_client::proto::{
    DiscardPayNoticeRequest, ListPayNoticesRequest, PayNotice, RetryPayNoticeRequest,
};

use super::service::Service;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::users::{Shared, time};

#[derive(Debug, Args)]
pub(in crate::users::auth) struct NoticesArgs {
    /// Deliver this notice now instead of printing the list
    #[arg(long, value_name = "ID", conflicts_with = "discard")]
    retry: Option<String>,
    /// Stop delivering this notice instead of printing the list
    #[arg(long, value_name = "ID")]
    discard: Option<String>,
}

pub(super) async fn run(
    target: &Environment,
    shared: &Shared,
    args: NoticesArgs,
) -> Result<(), CliError> {
    let (service, env) = (Service::of(target).await?, target.env.clone());
    let (verb, id) = match (&args.retry, &args.discard) {
        (Some(id), _) => ("retry", id),
        (_, Some(id)) => ("discard", id),
        _ => return shared.output.documents(list(&service, &env).await?),
    };
    if shared.only_say(target, &format!("{verb} the notice {id}")) {
        return Ok(());
    }
    let found = if args.retry.is_some() {
        let id = id.clone();
        let request = RetryPayNoticeRequest { env, id };
        service.retry_pay_notice(request).await?.found
    } else {
        let id = id.clone();
        let request = DiscardPayNoticeRequest { env, id };
        service.discard_pay_notice(request).await?.found
    };
    if !found {
        let message = format!("no undelivered notice has the id {id}");
        return Err(CliError::new(Exit::NotFound, message));
    }
    shared.output.value(&json!({ "id": id }))
}

async fn list(service: &Service, env: &str) -> Result<Vec<Document>, CliError> {
    let mut notices: Vec<PayNotice> = Vec::new();
    loop {
        let request = ListPayNoticesRequest {
            env: env.to_owned(),
            after: notices
                .last()
                .map(|last| last.id.clone())
                .unwrap_or_default(),
            limit: 0,
        };
        let page = service.list_pay_notices(request).await?;
        notices.extend(page.notices);
        if !page.more {
            return Ok(notices.into_iter().map(row).collect());
        }
    }
}

fn row(notice: PayNotice) -> Document {
    doc! {
        "id": notice.id,
        "out_trade_no": notice.out_trade_no,
        "amount": notice.amount,
        "function": notice.function,
        "received": time(notice.received_at_ms),
        "attempts": i64::from(notice.attempts),
        "next_attempt": time(notice.next_attempt_at_ms),
        "last_error": notice.last_error,
    }
}
