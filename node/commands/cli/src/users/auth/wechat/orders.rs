//! `yunbase wechat orders`: the orders and refunds that the cluster looks up at WeChat Pay.

use bson::{Document, doc};
use clap::Args;
use serde_json::json;
use yunbase_server_proto::{PayItemRequest, PayOrder};

use super::next_page;
use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::users::{Shared, time};

#[derive(Debug, Args)]
pub(in crate::users::auth) struct OrdersArgs {
    /// Look up this order now instead of printing the list
    #[arg(long, value_name = "ID", conflicts_with = "discard")]
    look_up: Option<String>,
    /// Stop looking up this order instead of printing the list
    #[arg(long, value_name = "ID")]
    discard: Option<String>,
}

pub(super) async fn run(target: &Environment, shared: &Shared, args: OrdersArgs) -> Result<(), CliError> {
    let (mut service, env) = (Connection::of(&target.cluster).await?, target.env.clone());
    let (verb, id) = match (&args.look_up, &args.discard) {
        (Some(id), _) => ("look up", id),
        (_, Some(id)) => ("stop looking up", id),
        _ => return shared.output.documents(list(&mut service, &env).await?),
    };
    if shared.only_say(target, &format!("{verb} the order {id}")) {
        return Ok(());
    }
    let request = PayItemRequest { env, id: id.clone() };
    let response = match args.look_up {
        Some(_) => service.look_up_pay_order(request).await?,
        None => service.discard_pay_order(request).await?,
    };
    if !response.found {
        let message = format!("no open order has the id {id}");
        return Err(CliError::new(Exit::NotFound, message));
    }
    shared.output.value(&json!({ "id": id }))
}

async fn list(service: &mut Connection, env: &str) -> Result<Vec<Document>, CliError> {
    let mut rows = Vec::new();
    loop {
        let page = service.list_pay_orders(next_page(env, &rows)).await?;
        rows.extend(page.orders.into_iter().map(row));
        if !page.more {
            return Ok(rows);
        }
    }
}

fn row(order: PayOrder) -> Document {
    doc! {
        "id": order.id,
        "number": order.number,
        "amount": order.amount,
        "placed": time(order.placed_at_ms),
        "next_lookup": time(order.next_lookup_at_ms),
        "failures": i64::from(order.failures),
        "last_error": order.last_error,
    }
}
