//! The gRPC services `TestMerchant` and `Outbox`, which only a development node carries out.

use bson::doc;
use tonic::{Request, Response};
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto::outbox_server::Outbox;
use yunbase_server_proto::test_merchant_server::TestMerchant;
use yunbase_server_proto::{self as proto, PayPageRequest};

use super::{Reply, Service};
use crate::openapi::outbox::Message;
use crate::pay::test_merchant::ledger::TestOrder;
use crate::records::{OUTBOX, TEST_LEDGER};

impl From<Message> for proto::OutboxMessage {
    fn from(message: Message) -> Self {
        Self {
            id: message.id,
            appid: message.appid,
            touser: message.touser,
            template_id: message.template_id,
            page: message.page,
            data: message.data.into_iter().collect(),
            sent_at_ms: message.sent_at.timestamp_millis(),
        }
    }
}

impl Service {
    fn describe(&self, env: &str, order: TestOrder) -> proto::TestOrder {
        proto::TestOrder {
            state: order.state(self.wechat.clock.now_unix_ms()).to_owned(),
            package: format!("prepay_id={}", order.prepay_id(env)),
            transaction_id: order.paid_at_ms.map(|_| order.transaction_id.clone()).unwrap_or_default(),
            id: order.transaction_id,
            out_trade_no: order.number,
            description: order.terms.description,
            amount: order.terms.fen,
            refunded: order.refunded_fen,
            openid: order.terms.openid,
            placed_at_ms: order.placed_at.timestamp_millis(),
        }
    }
}

impl TestMerchant for Service {
    async fn list_test_orders(&self, request: Request<PayPageRequest>) -> Reply<proto::ListTestOrdersResponse> {
        let PayPageRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListTestOrders", Action::DataRead, env);
        let (context, _) = admitted.await?;
        self.wechat.require_development()?;
        let page =
            self.page_by::<TestOrder, TestOrder>(&context, TEST_LEDGER, doc! {}, "transaction_id", after, *limit);
        let (orders, more) = page.await?;
        let orders = orders.into_iter().map(|order| self.describe(env, order)).collect();
        Ok(Response::new(proto::ListTestOrdersResponse { orders, more }))
    }

    async fn pay_test_order(&self, request: Request<proto::PayTestOrderRequest>) -> Reply<proto::PayTestOrderResponse> {
        let proto::PayTestOrderRequest { env, out_trade_no } = request.get_ref();
        let admitted = self.admit(&request, "PayTestOrder", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.pay_test_order(&context, out_trade_no).await;
        let order = call.finish(Act::new("wechat.pay_test_order", out_trade_no), outcome).await?;
        Ok(Response::new(proto::PayTestOrderResponse { order: Some(self.describe(env, order)) }))
    }
}

impl Outbox for Service {
    async fn list_outbox(&self, request: Request<PayPageRequest>) -> Reply<proto::ListOutboxResponse> {
        let PayPageRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListOutbox", Action::DataRead, env);
        let (context, _) = admitted.await?;
        self.wechat.require_development()?;
        let (messages, more) = self.page::<Message, _>(&context, OUTBOX, doc! {}, after, *limit).await?;
        Ok(Response::new(proto::ListOutboxResponse { messages, more }))
    }
}
