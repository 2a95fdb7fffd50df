//! The gRPC service `CodeSenders`. Every change and test is recorded in the audit log, without any secret.

use std::sync::Arc;

use bson::doc;
use tonic::{Request, Response, Status};
use yunbase_auth::Contact;
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Act;
use yunbase_base::call::Failure;
use yunbase_base::roles::Action;
use yunbase_base::system_store::{Scope, or_empty};
use yunbase_server_proto as proto;
use yunbase_server_proto::code_senders_server::{CodeSenders, CodeSendersServer};

use crate::record::{SENDERS, Sender};
use crate::{Senders, invalid, no_sender};

const MESSAGE_BYTES_MAX: usize = 32 << 10;
const TEST_CODE: &str = "123456";

type Reply<T> = Result<Response<T>, Status>;

struct Rpc {
    senders: Arc<Senders>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service.
pub fn grpc_routes(senders: Arc<Senders>, authenticator: Authenticator) -> axum::Router {
    let server = CodeSendersServer::new(Rpc { senders, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

impl Senders {
    async fn set(&self, scope: &Scope, asked: proto::SetCodeSenderRequest) -> Result<proto::CodeSender, Failure> {
        let mut sender = Sender::checked(asked.sender.unwrap_or_default(), self.clock.now_unix_ms())?;
        let channel = sender.channel.clone();
        sender.encrypted_secret = match (sender.needs_secret(), asked.secret.as_str()) {
            (false, "") => None,
            (false, _) => {
                return Err(invalid("a secret needs a `user`, and a function takes none"));
            }
            (true, "") => {
                let is_same =
                    |old: &Sender| (old.provider, &old.url, &old.user) == (sender.provider, &sender.url, &sender.user);
                let kept = self.sender(scope, &channel).await?.filter(is_same).and_then(|old| old.encrypted_secret);
                Some(kept.ok_or_else(|| {
                    invalid("a new provider, URL or user needs its secret; give it with `--secret-file`")
                })?)
            }
            (true, secret) => Some(self.secrets.encrypt(&scope.env, &sender.secret_place(), secret)?),
        };
        if !asked.dry_run {
            self.store.replace(scope, SENDERS, &channel, doc! { "_id": &channel }, &sender, true).await?;
        }
        Ok(sender.into())
    }
}

impl CodeSenders for Rpc {
    async fn set_code_sender(&self, request: Request<proto::SetCodeSenderRequest>) -> Reply<proto::CodeSender> {
        let env = &request.get_ref().env;
        let method = "CodeSenders/SetCodeSender";
        let call = self.authenticator.begin(&request, method, Action::ClusterChange, env).await?;
        call.check_outbound("set or test a sender")?;
        let asked = request.into_inner();
        let act = asked
            .sender
            .as_ref()
            .filter(|_| !asked.dry_run)
            .map(|sender| Act::new("login.set_sender", &sender.channel).with(&*sender.provider));
        let outcome = self.senders.set(&call.scope, asked).await;
        call.finish(act, outcome).await.map(Response::new)
    }

    async fn list_code_senders(
        &self,
        request: Request<proto::ListCodeSendersRequest>,
    ) -> Reply<proto::ListCodeSendersResponse> {
        let env = &request.get_ref().env;
        let method = "CodeSenders/ListCodeSenders";
        let call = self.authenticator.begin(&request, method, Action::UserView, env).await?;
        let page = self.senders.store.page::<Sender>(&call.scope, SENDERS, doc! {}, &[], Vec::new(), 10).await;
        let senders = page.map(|page| page.records.into_iter().map(Into::into).collect());
        call.reply(senders.map(|senders| proto::ListCodeSendersResponse { senders }))
    }

    async fn remove_code_sender(
        &self,
        request: Request<proto::RemoveCodeSenderRequest>,
    ) -> Reply<proto::CodeSenderResponse> {
        let proto::RemoveCodeSenderRequest { env, channel } = request.get_ref();
        let method = "CodeSenders/RemoveCodeSender";
        let call = self.authenticator.begin(&request, method, Action::LoginChange, env).await?;
        let removed = or_empty(self.senders.store.remove(&call.scope, SENDERS, &doc! { "_id": channel }, false).await);
        let outcome = removed
            .and_then(|count| (count > 0).then_some(proto::CodeSenderResponse {}).ok_or_else(|| no_sender(channel)));
        let act = Act::new("login.remove_sender", channel);
        call.finish(act, outcome).await.map(Response::new)
    }

    async fn test_code_sender(
        &self,
        request: Request<proto::TestCodeSenderRequest>,
    ) -> Reply<proto::CodeSenderResponse> {
        let proto::TestCodeSenderRequest { env, to } = request.get_ref();
        // It is outside the limits on sending, so a function must not reach it.
        let method = "CodeSenders/TestCodeSender";
        let call = self.authenticator.begin(&request, method, Action::ClusterChange, env).await?;
        call.check_outbound("set or test a sender")?;
        let to = Contact::parse(to).map_err(|error| Status::invalid_argument(error.message))?;
        let outcome = self.senders.deliver(&call.scope, &to, Some(TEST_CODE)).await;
        let act = Act::new("login.test_sender", to.channel());
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::CodeSenderResponse {}))
    }
}
