//! `yunbase wechat notices`: undelivered, refused and finished payment notices.

use bson::{Document, doc};
use clap::Args;
use serde_json::json;
use yunbase_base::state::notices::ALL_UNDONE;
use yunbase_client::proto::{DiscardPayNoticeRequest, ListPayNoticesRequest, PayNotice, RetryPayNoticeRequest};
use yunbase_server_proto::{FinishedPayNotice, GetPayStatusRequest, PayItemRequest, PayPageRequest, RefusedPayNotice};

use super::next_page;
use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::print_warning;
use crate::users::{Shared, time};

#[derive(Debug, Args)]
#[group(multiple = false)]
pub(in crate::users::auth) struct NoticesArgs {
    /// Deliver this notice now, or with `undone` all that a restore or an undo has taken back
    #[arg(long, value_name = "ID")]
    retry: Option<String>,
    /// Stop delivering this notice, or with `undone` all that a restore or an undo has taken back
    #[arg(long, value_name = "ID")]
    discard: Option<String>,
    /// Print the notices that the cluster has refused
    #[arg(long)]
    refused: bool,
    /// Remove this refused notice from that list, which ends its alert
    #[arg(long, value_name = "ID")]
    acknowledge: Option<String>,
    /// Print the notices that were accepted or discarded in the last seven days
    #[arg(long)]
    finished: bool,
    /// Deliver this finished notice again instead of printing the list
    #[arg(long, value_name = "ID")]
    redeliver: Option<String>,
}

pub(super) async fn run(target: &Environment, shared: &Shared, args: NoticesArgs) -> Result<(), CliError> {
    let (mut service, env) = (Connection::of(&target.cluster).await?, target.env.clone());
    let (verb, state, id) = match (&args.retry, &args.discard, &args.acknowledge, &args.redeliver) {
        (Some(id), ..) => ("retry", "undelivered", id),
        (_, Some(id), ..) => ("discard", "undelivered", id),
        (.., Some(id), _) => ("acknowledge", "refused", id),
        (.., Some(id)) => ("redeliver", "finished", id),
        _ => {
            shared.output.documents(list(&mut service, &env, &args).await?)?;
            if !args.refused {
                warn_of_other_lists(&mut service, env, false).await;
            }
            return Ok(());
        }
    };
    let is_all = id == ALL_UNDONE && state == "undelivered";
    let action = match is_all {
        true => format!("{verb} all notices that a restore or an undo has taken back"),
        false => format!("{verb} the notice {id}"),
    };
    if args.retry.is_some() {
        let mut held = list(&mut service, &env, &args).await?;
        held.retain(|row| {
            row.get_bool("abandoned").unwrap_or(false) && (is_all || row.get_str("id").is_ok_and(|own| own == id))
        });
        warn_of_later_orders(&held, is_all);
    }
    if shared.only_say(target, &action) {
        return Ok(());
    }
    let found = if args.retry.is_some() {
        let id = id.clone();
        let request = RetryPayNoticeRequest { env, id };
        service.retry_pay_notice(request).await?.found
    } else if args.acknowledge.is_some() {
        let id = id.clone();
        service.acknowledge_pay_refusal(PayItemRequest { env, id }).await?.found
    } else if args.redeliver.is_some() {
        let id = id.clone();
        let request = PayItemRequest { env, id };
        service.redeliver_pay_notice(request).await?.found
    } else {
        let id = id.clone();
        let request = DiscardPayNoticeRequest { env, id };
        service.discard_pay_notice(request).await?.found
    };
    if !found {
        let message = match is_all {
            true => "no notice is held because of a restore or an undo".to_owned(),
            false => format!("no {state} notice has the id {id}"),
        };
        return Err(CliError::new(Exit::NotFound, message));
    }
    warn_of_other_lists(&mut service, target.env.clone(), is_all).await;
    shared.output.value(&json!({ "id": id }))
}

async fn list(service: &mut Connection, env: &str, args: &NoticesArgs) -> Result<Vec<Document>, CliError> {
    let mut rows = Vec::new();
    loop {
        let request = next_page(env, &rows);
        let more = if args.refused {
            let page = service.list_refused_pay_notices(request).await?;
            rows.extend(page.notices.into_iter().map(refused_row));
            page.more
        } else if args.finished {
            let page = service.list_finished_pay_notices(request).await?;
            rows.extend(page.notices.into_iter().map(finished_row));
            page.more
        } else {
            let PayPageRequest { env, after, limit } = request;
            let request = ListPayNoticesRequest { env, after, limit };
            let page = service.list_pay_notices(request).await?;
            rows.extend(page.notices.into_iter().map(row));
            page.more
        };
        if !more {
            return Ok(rows);
        }
    }
}

/// A function that finds no order usually accepts the notice all the same, and may write something else.
fn warn_of_later_orders(rows: &[Document], is_all: bool) {
    let later = rows.iter().filter(|row| row.get_bool("later_order").unwrap_or(false));
    let ids: Vec<&str> = later.filter_map(|row| row.get_str("id").ok()).collect();
    let text = match is_all {
        true => {
            "these payments and their refunds stay held, and timers wait, because their orders were placed after the restored moment; for each, enter the order again if the app lacks it and run `--retry ID`, or refund it and run `--discard ID`; then repeat `--retry undone` if refunds are left"
        }
        false => {
            "this order was placed after the restored moment; if the app lacks it after this delivery, inspect what its function wrote, complete that by hand and enter the order as paid, because another delivery would repeat those writes"
        }
    };
    if !ids.is_empty() {
        print_warning(format_args!("{text}: {}", ids.join(", ")));
    }
}

/// An empty list must not suggest that every payment has arrived. Undone notices that remain after a request for all of them
/// (`has_handled_undone`) need other steps, which `warn_of_later_orders` has named.
async fn warn_of_other_lists(service: &mut Connection, env: String, has_handled_undone: bool) {
    let Ok(status) = service.get_pay_status(GetPayStatusRequest { env }).await else {
        return;
    };
    if status.paused {
        print_warning(format_args!("nothing is delivered until you run `yunbase policy set triggers=true`"));
    }
    let undone = if has_handled_undone { 0 } else { status.undone_notices };
    for (count, what, command) in [
        (status.refused_notices, "recently refused notices", "notices --refused"),
        (undone, "notices taken back by a restore or an undo", "notices --retry undone"),
        (status.overdue_lookups, "overdue lookups", "orders"),
        (status.failing_lookups, "failing lookups", "orders"),
    ] {
        if count > 0 {
            print_warning(format_args!("{what}: {count}; run `yunbase wechat {command}`"));
        }
    }
}

fn refused_row(notice: RefusedPayNotice) -> Document {
    doc! {
        "id": notice.id,
        "refused": time(notice.refused_at_ms),
        "count": notice.count.cast_signed(),
        "reason": notice.reason,
    }
}

fn finished_row(finished: FinishedPayNotice) -> Document {
    let notice = finished.notice.unwrap_or_default();
    doc! {
        "id": notice.id,
        "out_trade_no": notice.out_trade_no,
        "amount": notice.amount,
        "function": notice.function,
        "finished": time(finished.finished_at_ms),
        "last_error": notice.last_error,
    }
}

fn row(notice: PayNotice) -> Document {
    let is_abandoned = notice.next_attempt_at_ms == 0;
    let has_later_order = notice.later_order.unwrap_or_default();
    doc! {
        "id": notice.id,
        "out_trade_no": notice.out_trade_no,
        "amount": notice.amount,
        "function": notice.function,
        "received": time(notice.received_at_ms),
        "attempts": i64::from(notice.attempts),
        "next_attempt": (!is_abandoned).then(|| time(notice.next_attempt_at_ms)),
        "abandoned": is_abandoned,
        "later_order": has_later_order,
        "last_error": notice.last_error,
    }
}
