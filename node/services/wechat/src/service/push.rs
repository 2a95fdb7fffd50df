//! The gRPC service `MessagePush`.

use bson::doc;
use tonic::{Request, Response};
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto::message_push_server::MessagePush;
use yunbase_server_proto::{self as proto, PushRoute};

use super::{Reply, Service};
use crate::push::apps::PushApp;
use crate::records::PUSH_APPS;

impl From<PushApp> for proto::PushApp {
    fn from(app: PushApp) -> Self {
        let routes = app.routes.into_iter();
        Self {
            appid: app.appid,
            routes: routes.map(|(kind, function)| PushRoute { kind, function }).collect(),
            updated_at_ms: app.updated_at_ms,
        }
    }
}

impl MessagePush for Service {
    async fn set_push_app(&self, request: Request<proto::SetPushAppRequest>) -> Reply<proto::SetPushAppResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "SetPushApp", Action::LoginChange, env);
        let (context, call) = admitted.await?;
        let request = request.into_inner();
        let act = Act::new("wechat.set_push", &request.appid);
        let outcome = self.wechat.set_push_app(&context, request).await;
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::SetPushAppResponse {}))
    }

    async fn list_push_apps(&self, request: Request<proto::ListPushAppsRequest>) -> Reply<proto::ListPushAppsResponse> {
        let env = &request.get_ref().env;
        let admitted = self.admit(&request, "ListPushApps", Action::UserView, env);
        let (context, _) = admitted.await?;
        let apps = self.wechat.push_apps(&context).await?;
        Ok(Response::new(proto::ListPushAppsResponse {
            apps: apps.into_iter().map(Into::into).collect(),
            url: self.wechat.push_url(&context.env).unwrap_or_default(),
        }))
    }

    async fn remove_push_app(
        &self,
        request: Request<proto::RemovePushAppRequest>,
    ) -> Reply<proto::RemovePushAppResponse> {
        let proto::RemovePushAppRequest { env, appid } = request.get_ref();
        let admitted = self.admit(&request, "RemovePushApp", Action::LoginChange, env);
        let (context, call) = admitted.await?;
        let apps = self.wechat.collection(&context, PUSH_APPS);
        let outcome = apps.remove(doc! { "_id": appid }).await;
        let act = Act::new("wechat.remove_push", appid);
        let removed = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RemovePushAppResponse { removed }))
    }
}
