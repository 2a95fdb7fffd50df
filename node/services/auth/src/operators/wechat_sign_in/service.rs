//! The gRPC service `WechatSignIn`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_base::roles::{Action, Place};
use yunbase_server_proto as proto;
use yunbase_server_proto::wechat_sign_in_server::{WechatSignIn, WechatSignInServer};

use super::CodeImages;
use crate::Reason;
use crate::grpc::{Authenticator, address_of};
use crate::operators::Operators;
use crate::operators::service::{signed_in, status_of, stranger};

const MESSAGE_BYTES_MAX: usize = 4096;

type Reply<T> = Result<Response<T>, Status>;

struct Rpc {
    authenticator: Authenticator,
    operators: Arc<Operators>,
    images: Arc<dyn CodeImages>,
}

/// The routes of the gRPC service.
pub fn grpc_routes(authenticator: Authenticator, images: Arc<dyn CodeImages>) -> axum::Router {
    let operators = authenticator.operators().clone();
    let server = WechatSignInServer::new(Rpc { authenticator, operators, images });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

fn full(method: &str) -> String {
    format!("/yunbase.v1.WechatSignIn/{method}")
}

impl WechatSignIn for Rpc {
    async fn get_wechat_sign_in_offer(
        &self,
        _: Request<proto::WechatSignInRequest>,
    ) -> Reply<proto::WechatSignInOffer> {
        let settings = self.operators.wechat_settings().await.map_err(status_of)?;
        let map = &self.operators.auth.map;
        let enabled = settings.is_some_and(|settings| map.env_identity(&settings.env) == settings.env_identity);
        Ok(Response::new(proto::WechatSignInOffer { enabled }))
    }

    async fn get_wechat_sign_in(
        &self,
        request: Request<proto::WechatSignInRequest>,
    ) -> Reply<proto::WechatSignInState> {
        let access = self.authenticator.admit(&request, &full("GetWechatSignIn")).await?.access;
        let sees_all = access.check(Action::OperatorView, Place::Cluster);
        let own = match (sees_all, access.operator()) {
            (Ok(()), _) => None,
            (Err(_), Some(operator)) => Some(&operator.name),
            (Err(failure), None) => return Err(Status::permission_denied(failure.message)),
        };
        let Some(settings) = self.operators.wechat_settings().await.map_err(status_of)? else {
            return Ok(Response::new(proto::WechatSignInState::default()));
        };
        let problem = match self.operators.sign_in_app(&stranger(&request)).await {
            Ok(_) => String::new(),
            Err(error) if error.reason == Reason::FailedPrecondition => error.message,
            Err(error) => return Err(status_of(error)),
        };
        let mut links = self.operators.wechat_links(&settings.appid).await.map_err(status_of)?;
        links.retain(|link| own.is_none_or(|own| *own == link.operator));
        let app = proto::WechatSignInApp {
            env: settings.env,
            appid: settings.appid,
            page: settings.page,
            version: settings.version,
        };
        Ok(Response::new(proto::WechatSignInState { app: Some(app), problem, links }))
    }

    async fn set_wechat_sign_in(
        &self,
        request: Request<proto::SetWechatSignInRequest>,
    ) -> Reply<proto::WechatSignInResponse> {
        let method = full("SetWechatSignIn");
        let (_, origin) =
            self.authenticator.authorize(&request, &method, Action::OperatorChange, Place::Cluster).await?;
        let proto::SetWechatSignInRequest { app, dry_run } = request.into_inner();
        if app.is_some() {
            self.authenticator.catch_up().await;
        }
        self.operators.set_wechat_sign_in(&origin, &*self.images, app, dry_run).await.map_err(status_of)?;
        Ok(Response::new(proto::WechatSignInResponse {}))
    }

    async fn begin_wechat_scan(&self, request: Request<proto::BeginWechatScanRequest>) -> Reply<proto::WechatScan> {
        let (origin, browser) = (stranger(&request), &request.get_ref().browser);
        let scan = self.operators.begin_wechat_scan((&origin, address_of(&request)), &*self.images, browser, None);
        Ok(Response::new(scan.await.map_err(status_of)?))
    }

    async fn begin_wechat_link(&self, request: Request<proto::BeginWechatLinkRequest>) -> Reply<proto::WechatScan> {
        let admitted = self.authenticator.admit(&request, &full("BeginWechatLink")).await?;
        let operator = admitted.access.operator().ok_or_else(|| {
            Status::failed_precondition("a key cannot link a WeChat account; sign in as the operator")
        })?;
        let origin = admitted.origin(&yunbase_base::ids::request_id());
        let proto::BeginWechatLinkRequest { browser, password } = request.get_ref();
        // A stolen session must not be enough to gain lasting access.
        self.operators.prove_password(&origin, &operator.name, password).await.map_err(status_of)?;
        let scan = self.operators.begin_wechat_scan(
            (&origin, admitted.address),
            &*self.images,
            browser,
            Some(&operator.session),
        );
        Ok(Response::new(scan.await.map_err(status_of)?))
    }

    async fn take_wechat_scan(
        &self,
        request: Request<proto::TakeWechatScanRequest>,
    ) -> Reply<proto::TakeWechatScanResponse> {
        let origin = stranger(&request);
        let (state, tokens) =
            self.operators.take_wechat_scan(&origin, &request.get_ref().secret).await.map_err(status_of)?;
        Ok(Response::new(proto::TakeWechatScanResponse {
            state: state.name().to_owned(),
            signed_in: tokens.map(signed_in),
        }))
    }

    async fn unlink_wechat(&self, request: Request<proto::UnlinkWechatRequest>) -> Reply<proto::WechatSignInResponse> {
        let (method, name) = (full("UnlinkWechat"), request.get_ref().name.to_lowercase());
        let admitted = self.authenticator.admit(&request, &method).await?;
        let (name, origin) = match admitted.access.operator() {
            Some(own) if name.is_empty() || name == own.name => {
                (own.name.clone(), admitted.origin(&yunbase_base::ids::request_id()))
            }
            _ => {
                (name, self.authenticator.authorize(&request, &method, Action::OperatorChange, Place::Cluster).await?.1)
            }
        };
        self.operators.unlink_wechat(&origin, &name).await.map_err(status_of)?;
        Ok(Response::new(proto::WechatSignInResponse {}))
    }
}
