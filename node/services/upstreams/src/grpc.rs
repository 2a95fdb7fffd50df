//! The gRPC service `Upstreams`. Every change is recorded in the audit log, without any key.

use std::sync::Arc;

use bson::{Document, doc};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call};
use yunbase_base::audit::record::Act;
use yunbase_base::call::Failure;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_server_proto as proto;
use yunbase_server_proto::upstreams_server::{Upstreams as UpstreamsRpc, UpstreamsServer};

use crate::records::{PROVIDERS, Provider, SERVICES, Service};
use crate::usage::DAYS_MAX;
use crate::{Upstreams, invalid, not_found};

const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Services of an environment, and as many providers.
const RECORDS_MAX: usize = 100;
const KEY_BYTES_MAX: usize = 4096;
const DEFAULT_DAYS: u32 = 30;
const SET_ADDRESS: &str = "set the address of a service or an AI provider";

type Reply<T> = Result<Response<T>, Status>;

struct Rpc {
    upstreams: Arc<Upstreams>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service.
pub fn grpc_routes(upstreams: Arc<Upstreams>, authenticator: Authenticator) -> axum::Router {
    let server = UpstreamsServer::new(Rpc { upstreams, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

impl Rpc {
    async fn list<T: DeserializeOwned>(&self, scope: &Scope, collection: &str) -> Result<Vec<T>, Failure> {
        // Concurrent additions may pass the limit.
        let page = self.upstreams.store.page(scope, collection, doc! {}, &[], Vec::new(), 2 * RECORDS_MAX);
        Ok(page.await?.records)
    }

    /// Checks that there is room for `record`, and stores it unless `dry_run` is set.
    async fn put(
        &self,
        call: &Call,
        (collection, name): (&str, &str),
        record: &impl Serialize,
        dry_run: bool,
    ) -> Result<(), Failure> {
        let mut others = self.list::<Document>(&call.scope, collection).await?;
        others.retain(|other| other.get_str("_id").ok() != Some(name));
        if others.len() >= RECORDS_MAX {
            return Err(invalid(format!("the limit of {RECORDS_MAX} for an environment is reached; remove one first")));
        }
        if dry_run {
            return Ok(());
        }
        let store = &self.upstreams.store;
        store.replace(&call.scope, collection, name, doc! { "_id": name }, record, true).await?;
        Ok(())
    }

    async fn remove(
        &self,
        request: &Request<proto::RemoveUpstreamRequest>,
        (method, action): (&str, &'static str),
        (collection, kind): (&str, &str),
    ) -> Reply<proto::RemoveUpstreamResponse> {
        let proto::RemoveUpstreamRequest { env, name, dry_run } = request.get_ref();
        let call = self.authenticator.begin(request, method, Action::FunctionChange, env).await?;
        let (store, scope) = (&self.upstreams.store, &call.scope);
        let removed = async {
            if store.get::<Document>(scope, collection, name).await?.is_none() {
                return Err(not_found(format!("there is no {kind} `{name:.64}`")));
            }
            if !dry_run {
                store.remove(scope, collection, &doc! { "_id": name }, false).await?;
            }
            Ok(proto::RemoveUpstreamResponse {})
        };
        let act = (!dry_run).then(|| Act::new(action, name));
        Ok(Response::new(call.finish(act, removed.await).await?))
    }

    /// The provider of a request, with the given key or the stored one.
    async fn provider(&self, scope: &Scope, request: &proto::SetAiProviderRequest) -> Result<Provider, Failure> {
        let Upstreams { store, secrets, admission, clock, .. } = &*self.upstreams;
        let given = request.provider.clone().unwrap_or_default();
        let mut provider = Provider::checked(given.clone(), clock.now_unix_ms())?;
        let stored = store.get::<Provider>(scope, PROVIDERS, &provider.name).await?;
        let dialect = stored.as_ref().map(|stored| stored.record.dialect.clone());
        provider.dialect = dialect.unwrap_or_default().updated(&given)?;
        let rule = admission.check_rule(&provider.rule);
        rule.map_err(|why| invalid(format!("invalid rule: {why}")))?;
        let key = request.key.trim();
        if key.len() > KEY_BYTES_MAX || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid(format!("the key must be at most {KEY_BYTES_MAX} ASCII characters, without spaces")));
        }
        if !key.is_empty() {
            provider.encrypted_key = Some(secrets.encrypt(&scope.env, &provider.key_place(), key)?);
        } else if let Some(stored) = stored {
            // The stored key could otherwise be read by sending it to one's own server.
            if stored.record.encrypted_key.is_some() && stored.record.base_url != provider.base_url {
                return Err(invalid(
                    "the stored key is not sent to another base URL; give the key again, or remove the provider first",
                ));
            }
            provider.encrypted_key = stored.record.encrypted_key;
        }
        Ok(provider)
    }
}

impl UpstreamsRpc for Rpc {
    async fn set_service(&self, request: Request<proto::SetServiceRequest>) -> Reply<proto::OutsideService> {
        let proto::SetServiceRequest { env, service, dry_run } = request.get_ref();
        let call = self.authenticator.begin(&request, "Upstreams/SetService", Action::ClusterChange, env).await?;
        call.check_outbound(SET_ADDRESS)?;
        let now_ms = self.upstreams.clock.now_unix_ms();
        // An invalid URL is not audited, because it may contain a password.
        let service =
            Service::checked(service.clone().unwrap_or_default(), now_ms).map_err(|failure| call.status(failure))?;
        let act = (!dry_run).then(|| Act::new("service.set", &service.name).with(&service.url));
        let stored = self.put(&call, (SERVICES, &service.name), &service, *dry_run);
        call.finish(act, stored.await).await?;
        Ok(Response::new(service.into()))
    }

    async fn list_services(&self, request: Request<proto::ListServicesRequest>) -> Reply<proto::ListServicesResponse> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Upstreams/ListServices", Action::FunctionRead, env).await?;
        let services = self.list::<Service>(&call.scope, SERVICES).await;
        call.reply(
            services.map(|services| proto::ListServicesResponse {
                services: services.into_iter().map(Into::into).collect(),
            }),
        )
    }

    async fn remove_service(
        &self,
        request: Request<proto::RemoveUpstreamRequest>,
    ) -> Reply<proto::RemoveUpstreamResponse> {
        self.remove(&request, ("Upstreams/RemoveService", "service.remove"), (SERVICES, "service")).await
    }

    async fn set_ai_provider(&self, request: Request<proto::SetAiProviderRequest>) -> Reply<proto::AiProvider> {
        let proto::SetAiProviderRequest { env, dry_run, .. } = request.get_ref();
        let method = "Upstreams/SetAiProvider";
        let call = self.authenticator.begin(&request, method, Action::ClusterChange, env).await?;
        call.check_outbound(SET_ADDRESS)?;
        let provider = self.provider(&call.scope, request.get_ref()).await;
        let provider = provider.map_err(|failure| call.status(failure))?;
        let act = (!dry_run).then(|| Act::new("ai.set", &provider.name).with(&provider.base_url));
        let stored = self.put(&call, (PROVIDERS, &provider.name), &provider, *dry_run);
        call.finish(act, stored.await).await?;
        Ok(Response::new(provider.into()))
    }

    async fn list_ai_providers(
        &self,
        request: Request<proto::ListAiProvidersRequest>,
    ) -> Reply<proto::ListAiProvidersResponse> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Upstreams/ListAiProviders", Action::FunctionRead, env).await?;
        let providers = self.list::<Provider>(&call.scope, PROVIDERS).await;
        call.reply(providers.map(|providers| proto::ListAiProvidersResponse {
            providers: providers.into_iter().map(Into::into).collect(),
        }))
    }

    async fn remove_ai_provider(
        &self,
        request: Request<proto::RemoveUpstreamRequest>,
    ) -> Reply<proto::RemoveUpstreamResponse> {
        self.remove(&request, ("Upstreams/RemoveAiProvider", "ai.remove"), (PROVIDERS, "AI provider")).await
    }

    async fn get_ai_usage(&self, request: Request<proto::GetAiUsageRequest>) -> Reply<proto::GetAiUsageResponse> {
        let proto::GetAiUsageRequest { env, days } = request.get_ref();
        let call = self.authenticator.begin(&request, "Upstreams/GetAiUsage", Action::UserView, env).await?;
        call.reply(match *days {
            0 => self.upstreams.usage(&call.scope, DEFAULT_DAYS).await,
            1..=DAYS_MAX => self.upstreams.usage(&call.scope, *days).await,
            _ => Err(invalid(format!("`days` is {days}; usage is kept for {DAYS_MAX} days"))),
        })
    }
}
