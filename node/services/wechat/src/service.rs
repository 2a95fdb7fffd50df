//! The gRPC service `Wechat`: payment credentials, added methods and undelivered notices, for the command line and the
//! console. Every change is recorded in the audit log, without any secret.

mod development;
mod payments;
mod push;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{Document, doc};
use serde::de::DeserializeOwned;
use tonic::{Code, Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call, CallError};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, ReadLevel, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_protocol::proto;
use yunbase_protocol::proto::wechat_server::{Wechat as WechatRpc, WechatServer};
use yunbase_server_proto::message_push_server::MessagePushServer;
use yunbase_server_proto::outbox_server::OutboxServer;
use yunbase_server_proto::payments_server::PaymentsServer;
use yunbase_server_proto::test_merchant_server::TestMerchantServer;

use crate::error::{Error, Result};
use crate::openapi::methods::{Encoding, Method};
use crate::pay::undelivered::is_set;
use crate::records::{ABANDONED_MS, NOTICES, Notice};
use crate::{Context, Wechat};

/// Largest request: none holds more than two RSA keys.
const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Entries on a page, unless the request says.
const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 500;

type Reply<T> = std::result::Result<Response<T>, Status>;

#[derive(Clone)]
struct Service {
    /// The name under which it is mounted, which signatures cover.
    name: &'static str,
    wechat: Arc<Wechat>,
    authenticator: Authenticator,
    timeout: Duration,
}

/// The routes of the gRPC services. Each request is answered within `timeout`.
pub fn grpc_routes(wechat: Arc<Wechat>, authenticator: Authenticator, timeout: Duration) -> axum::Router {
    let refused = |failure: Failure, _: &str| match failure.known_code() {
        Some(ErrorCode::InvalidEnv) => Status::not_found(failure.message),
        _ => Status::permission_denied(failure.message),
    };
    let service = Service { name: "Wechat", wechat, authenticator: authenticator.with_status(refused), timeout };
    let payments = PaymentsServer::new(Service { name: "Payments", ..service.clone() });
    let push = MessagePushServer::new(Service { name: "MessagePush", ..service.clone() });
    let test_merchant = TestMerchantServer::new(Service { name: "TestMerchant", ..service.clone() });
    let outbox = OutboxServer::new(Service { name: "Outbox", ..service.clone() });
    let server = WechatServer::new(service).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let routes = tonic::service::Routes::new(server)
        .add_service(payments.max_decoding_message_size(MESSAGE_BYTES_MAX))
        .add_service(push.max_decoding_message_size(MESSAGE_BYTES_MAX))
        .add_service(test_merchant.max_decoding_message_size(MESSAGE_BYTES_MAX))
        .add_service(outbox.max_decoding_message_size(MESSAGE_BYTES_MAX))
        .into_axum_router();
    routes.reset_fallback()
}

impl Service {
    /// Admits a caller that may do `action` in `env`.
    async fn admit<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        env: &str,
    ) -> std::result::Result<(Context, Call), Status> {
        let method = format!("{}/{method}", self.name);
        let call = self.authenticator.begin(request, &method, action, env).await?;
        let context = Context {
            request_id: call.origin.request_id.clone(),
            ..Context::of_node(env, Instant::now() + self.timeout)
        };
        Ok((context, call))
    }

    /// A page of the records that match `filter`, as messages, and whether another page follows.
    async fn page<T: DeserializeOwned, M: From<T>>(
        &self,
        context: &Context,
        collection: &'static str,
        filter: Document,
        after: &str,
        limit: u32,
    ) -> Result<(Vec<M>, bool)> {
        self.page_by::<T, M>(context, collection, filter, "_id", after, limit).await
    }

    /// The same in the order of `field`, which is unique.
    async fn page_by<T: DeserializeOwned, M: From<T>>(
        &self,
        context: &Context,
        collection: &'static str,
        mut filter: Document,
        field: &str,
        after: &str,
        limit: u32,
    ) -> Result<(Vec<M>, bool)> {
        let limit = match limit {
            0 => PAGE_DEFAULT,
            limit => PAGE_MAX.min(limit as usize),
        };
        filter.insert(field, doc! { "$gt": after });
        let collection = self.wechat.collection(context, collection);
        let records = collection.find::<T>(filter, field, limit + 1, ReadLevel::Linearizable);
        let records = records.await?;
        let more = records.len() > limit;
        Ok((records.into_iter().take(limit).map(M::from).collect(), more))
    }
}

impl CallError for Error {
    fn audit_code(&self) -> String {
        Failure::from(self.clone()).code.to_string()
    }

    fn into_status(self, _: &Call) -> Status {
        self.into()
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        let code = match &error {
            Error::Argument(_) => Code::InvalidArgument,
            Error::UnknownMethod(_) | Error::NotConfigured(_) => Code::NotFound,
            Error::NotPermitted(_) => Code::PermissionDenied,
            Error::Refused { .. } => Code::FailedPrecondition,
            Error::Database(failure) if failure.retry == Retry::Never => Code::Internal,
            Error::Database(_) | Error::Unavailable(_) => Code::Unavailable,
        };
        Self::new(code, error.to_string())
    }
}

impl From<Notice> for proto::PayNotice {
    fn from(notice: Notice) -> Self {
        let kind = match (notice.is_push(), notice.out_refund_no.is_empty()) {
            (true, _) => "message",
            (false, true) => "payment",
            (false, false) => "refund",
        };
        let later_order = Some(notice.has_later_order());
        Self {
            id: notice.id,
            kind: kind.to_owned(),
            mch_id: notice.mch_id,
            out_trade_no: notice.out_trade_no,
            out_refund_no: notice.out_refund_no,
            amount: notice.amount,
            function: notice.function,
            received_at_ms: notice.received_at_ms,
            attempts: notice.attempts,
            next_attempt_at_ms: notice.due_ms.filter(|ms| *ms != ABANDONED_MS).unwrap_or(0),
            last_error: notice.last_error,
            later_order,
        }
    }
}

impl WechatRpc for Service {
    async fn verify_app_secret(
        &self,
        request: Request<proto::VerifyAppSecretRequest>,
    ) -> Reply<proto::VerifyAppSecretResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "VerifyAppSecret", Action::LoginChange, env);
        let (context, call) = admitted.await?;
        let request = request.into_inner();
        let act = Act::new("login.set_wechat", &request.appid);
        call.check_wechat_url(&request.base_url, &act).await?;
        let verdict = self.wechat.verify_secret(&context, request);
        Ok(Response::new(verdict.await?))
    }

    async fn set_pay_merchant(
        &self,
        request: Request<proto::SetPayMerchantRequest>,
    ) -> Reply<proto::SetPayMerchantResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "SetPayMerchant", Action::LoginChange, env);
        let (context, call) = admitted.await?;
        let request = request.into_inner();
        let mut act = Act::new("wechat.set_merchant", &request.mch_id);
        let base_url = request.base_url.clone();
        call.check_wechat_url(&base_url, &act).await?;
        let outcome = self.wechat.set_merchant(&context, request).await;
        // A URL that was not accepted may contain a password.
        if outcome.is_ok() {
            act = act.with(base_url);
        }
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::SetPayMerchantResponse {}))
    }

    async fn list_pay_merchants(
        &self,
        request: Request<proto::ListPayMerchantsRequest>,
    ) -> Reply<proto::ListPayMerchantsResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "ListPayMerchants", Action::UserView, env);
        let (context, _) = admitted.await?;
        let merchants = self.wechat.merchants(&context).await?.into_iter();
        let merchants = merchants.map(|merchant| proto::PayMerchant {
            mch_id: merchant.mch_id,
            certificate_serial: merchant.certificate_serial,
            public_key_id: merchant.public_key_id,
            base_url: merchant.base_url,
            updated_at_ms: merchant.updated_at_ms,
        });
        Ok(Response::new(proto::ListPayMerchantsResponse {
            merchants: merchants.collect(),
            notify_url: self.wechat.notify_url(&context.env).unwrap_or_default(),
        }))
    }

    async fn remove_pay_merchant(
        &self,
        request: Request<proto::RemovePayMerchantRequest>,
    ) -> Reply<proto::RemovePayMerchantResponse> {
        let proto::RemovePayMerchantRequest { env, mch_id } = request.get_ref();
        let admitted = self.admit(&request, "RemovePayMerchant", Action::LoginChange, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.remove_merchant(&context, mch_id).await;
        let act = Act::new("wechat.remove_merchant", mch_id);
        let removed = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RemovePayMerchantResponse { removed }))
    }

    async fn set_open_api_method(
        &self,
        request: Request<proto::SetOpenApiMethodRequest>,
    ) -> Reply<proto::SetOpenApiMethodResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "SetOpenApiMethod", Action::FunctionChange, env);
        let (context, call) = admitted.await?;
        let given = request.into_inner().method.unwrap_or_default();
        let act = Act::new("wechat.set_method", &given.name).with(&given.path);
        let work = async {
            let method = Method {
                encoding: Encoding::parse(&given.encoding)?,
                name: given.name,
                path: given.path,
                query: given.query,
                built_in: false,
            };
            self.wechat.set_method(&context, &method).await
        };
        call.finish(act, work.await).await?;
        Ok(Response::new(proto::SetOpenApiMethodResponse {}))
    }

    async fn list_open_api_methods(
        &self,
        request: Request<proto::ListOpenApiMethodsRequest>,
    ) -> Reply<proto::ListOpenApiMethodsResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "ListOpenApiMethods", Action::UserView, env);
        let (context, _) = admitted.await?;
        let methods = self.wechat.methods(&context).await?.into_iter();
        let methods = methods.map(|method| proto::OpenApiMethod {
            name: method.name,
            path: method.path,
            encoding: method.encoding.as_str().to_owned(),
            query: method.query,
            built_in: method.built_in,
        });
        let methods = methods.collect();
        Ok(Response::new(proto::ListOpenApiMethodsResponse { methods }))
    }

    async fn remove_open_api_method(
        &self,
        request: Request<proto::RemoveOpenApiMethodRequest>,
    ) -> Reply<proto::RemoveOpenApiMethodResponse> {
        let proto::RemoveOpenApiMethodRequest { env, name } = request.get_ref();
        let admitted = self.admit(&request, "RemoveOpenApiMethod", Action::FunctionChange, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.remove_method(&context, name).await;
        let act = Act::new("wechat.remove_method", name);
        let removed = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RemoveOpenApiMethodResponse { removed }))
    }

    async fn list_pay_notices(
        &self,
        request: Request<proto::ListPayNoticesRequest>,
    ) -> Reply<proto::ListPayNoticesResponse> {
        let proto::ListPayNoticesRequest { env, after, limit } = request.get_ref();
        let admitted = self.admit(&request, "ListPayNotices", Action::DataRead, env);
        let (context, _) = admitted.await?;
        let filter = doc! { "due_ms": is_set() };
        let page = self.page::<Notice, _>(&context, NOTICES, filter, after, *limit);
        let (notices, more) = page.await?;
        Ok(Response::new(proto::ListPayNoticesResponse { notices, more }))
    }

    async fn retry_pay_notice(
        &self,
        request: Request<proto::RetryPayNoticeRequest>,
    ) -> Reply<proto::RetryPayNoticeResponse> {
        let proto::RetryPayNoticeRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "RetryPayNotice", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.retry_notice(&context, id).await;
        let act = Act::new("wechat.retry_notice", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RetryPayNoticeResponse { found }))
    }

    async fn discard_pay_notice(
        &self,
        request: Request<proto::DiscardPayNoticeRequest>,
    ) -> Reply<proto::DiscardPayNoticeResponse> {
        let proto::DiscardPayNoticeRequest { env, id } = request.get_ref();
        let admitted = self.admit(&request, "DiscardPayNotice", Action::DataWrite, env);
        let (context, call) = admitted.await?;
        let outcome = self.wechat.discard_notice(&context, id).await;
        let act = Act::new("wechat.discard_notice", id);
        let found = call.finish(act, outcome).await?;
        Ok(Response::new(proto::DiscardPayNoticeResponse { found }))
    }
}
