//! The gRPC service `Payments`: the status of payments, refused and finished notices, and open orders.

use bson::doc;
use tonic::{Request, Response};
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto::payments_server::Payments;
use yunbase_server_proto::{self as proto, PayItemRequest, PayItemResponse, PayPageRequest};

use super::{Reply, Service};
use crate::pay::undelivered::is_finished;
use crate::records::{Kind, LOOKUPS, Lookup, NOTICES, Notice, REFUSALS, RefusedNotice};

impl From<RefusedNotice> for proto::RefusedPayNotice {
    fn from(entry: RefusedNotice) -> Self {
        Self {
            id: entry.id,
            reason: entry.reason,
            refused_at_ms: entry.refused_at.timestamp_millis(),
            count: entry.count.unsigned_abs(),
        }
    }
}

impl From<Notice> for proto::FinishedPayNotice {
    fn from(notice: Notice) -> Self {
        Self {
            finished_at_ms: notice.finished_at.or(notice.undone_finish).map_or(0, |at| at.timestamp_millis()),
            notice: Some(notice.into()),
        }
    }
}

impl From<Lookup> for proto::PayOrder {
    fn from(lookup: Lookup) -> Self {
        let kind = match lookup.key.kind {
            Kind::Payment => "payment",
            Kind::Refund => "refund",
        };
        Self {
            id: lookup.id,
            kind: kind.to_owned(),
            mch_id: lookup.key.mch_id,
            number: lookup.key.number,
            amount: lookup.key.fen,
            placed_at_ms: lookup.placed_at.timestamp_millis(),
            next_lookup_at_ms: lookup.due_ms,
            failures: lookup.failures,
            last_error: lookup.last_error,
        }
    }
}

impl Payments for Service {
    async fn get_pay_status(&self, request: Request<proto::GetPayStatusRequest>) -> Reply<proto::PayStatus> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "GetPayStatus", Action::DataRead, env);
        let (context, _) = admitted.await?;
        Ok(Response::new(self.wechat.status(&context).await?))
    }

    async fn list_refused_pay_notices(
        &self,
        request: Request<PayPageRequest>,
    ) -> Reply<proto::ListRefusedPayNoticesResponse> {
        let PayPageRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListRefusedPayNotices", Action::DataRead, env);
        let (context, _) = admitted.await?;
        let page = self.page::<RefusedNotice, _>(&context, REFUSALS, doc! {}, after, *limit);
        let (notices, more) = page.await?;
        Ok(Response::new(proto::ListRefusedPayNoticesResponse { notices, more }))
    }

    async fn list_finished_pay_notices(
        &self,
        request: Request<PayPageRequest>,
    ) -> Reply<proto::ListFinishedPayNoticesResponse> {
        let PayPageRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListFinishedPayNotices", Action::DataRead, env);
        let (context, _) = admitted.await?;
        let page = self.page::<Notice, _>(&context, NOTICES, is_finished(), after, *limit);
        let (notices, more) = page.await?;
        Ok(Response::new(proto::ListFinishedPayNoticesResponse { notices, more }))
    }

    async fn list_pay_orders(&self, request: Request<PayPageRequest>) -> Reply<proto::ListPayOrdersResponse> {
        let PayPageRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListPayOrders", Action::DataRead, env);
        let (context, _) = admitted.await?;
        let page = self.page::<Lookup, _>(&context, LOOKUPS, doc! {}, after, *limit);
        let (orders, more) = page.await?;
        Ok(Response::new(proto::ListPayOrdersResponse { orders, more }))
    }

    async fn redeliver_pay_notice(&self, request: Request<PayItemRequest>) -> Reply<PayItemResponse> {
        let PayItemRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "RedeliverPayNotice", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.redeliver_notice(&context, id).await;
        let act = Act::new("wechat.redeliver_notice", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(PayItemResponse { found }))
    }

    async fn look_up_pay_order(&self, request: Request<PayItemRequest>) -> Reply<PayItemResponse> {
        let PayItemRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "LookUpPayOrder", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.retry_lookup(&context, id).await;
        let act = Act::new("wechat.look_up_order", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(PayItemResponse { found }))
    }

    async fn acknowledge_pay_refusal(&self, request: Request<PayItemRequest>) -> Reply<PayItemResponse> {
        let PayItemRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "AcknowledgePayRefusal", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.collection(&context, REFUSALS).remove(doc! { "_id": id }).await;
        let act = Act::new("wechat.acknowledge_refusal", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(PayItemResponse { found }))
    }

    async fn discard_pay_order(&self, request: Request<PayItemRequest>) -> Reply<PayItemResponse> {
        let PayItemRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "DiscardPayOrder", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.discard_lookup(&context, id).await;
        let act = Act::new("wechat.discard_order", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(PayItemResponse { found }))
    }
}
