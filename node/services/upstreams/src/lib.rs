//! The servers outside the cluster that apps reach through it: services for `callContainer`, and OpenAI-compatible AI providers.
//!
//! Their settings and the usage of tokens are system documents of the environment. A provider's key is stored encrypted, and must
//! never appear in a response, an error or a log. The gateway has authenticated every caller.

mod chat;
mod dialect;
mod grpc;
mod records;
mod usage;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use http::{Request, Response, header};
use yunbase_base::admission::ModelAdmission;
use yunbase_base::call::{Execute, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::secret_box::SecretBox;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_outbound::{Client, ClientBuilder, public_client_config};
use yunbase_proxy::{Forwarded, HttpFunctions, Outgoing, ServerAddress, Upstream, headers};

pub use self::chat::ChatError;
pub use self::grpc::grpc_routes;
use self::records::{SERVICES, Service};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Shorter than the keep-alive time of common servers (gunicorn: 2 s), because a request on a closed connection is not repeated.
const CONNECTION_IDLE_MAX: Duration = Duration::from_millis(1500);
/// The buffer of a connection, which also limits the head of a response.
const BUFFER_BYTES_MAX: usize = 64 << 10;

type HttpClient = Client<Outgoing>;

/// The services and AI providers of all environments.
pub struct Upstreams {
    store: SystemStore,
    map: SharedMap,
    secrets: SecretBox,
    admission: Arc<dyn ModelAdmission>,
    functions: Arc<dyn HttpFunctions>,
    clock: Arc<dyn Clock>,
    /// Made on first use: most nodes never need the machine's certificate authorities for this.
    client: OnceLock<Result<HttpClient, String>>,
}

impl Upstreams {
    /// Its documents are read and written through `execute`, each within `timeout`.
    pub fn new(
        (execute, timeout): (Arc<dyn Execute>, Duration),
        map: SharedMap,
        admission: Arc<dyn ModelAdmission>,
        functions: Arc<dyn HttpFunctions>,
        clock: Arc<dyn Clock>,
    ) -> Arc<Self> {
        Arc::new(Self {
            store: SystemStore::new(execute, timeout, Arc::new(usage::layout)),
            secrets: SecretBox::of_cluster(map.clone()),
            map,
            admission,
            functions,
            clock,
            client: OnceLock::new(),
        })
    }

    /// Streams a request to the service that its call names, or else to the HTTP function of that name.
    pub async fn forward(&self, forwarded: Forwarded) -> Result<Response<Body>, Failure> {
        let (scope, name) = (scope_of(&forwarded.call), forwarded.call.function.clone());
        let Some(service) = self.store.get::<Service>(&scope, SERVICES, &name).await? else {
            let response = self.functions.forward(forwarded).await;
            return response.map_err(|failure| match failure.known_code() {
                Some(ErrorCode::FunctionNotFound) => not_found(format!(
                    "there is no service or HTTP function `{name:.64}`; add it with `yunbase service set NAME --url URL`"
                )),
                _ => failure,
            });
        };
        let (service, mut request) = (service.record, forwarded.request);
        self.admission.admit_call(&forwarded.call, false).await?;
        self.map.check_outside_call(&scope.env, "services")?;
        let upstream = Upstream { kind: "service", name: &name, idle_max: records::seconds(service.timeout_s) };
        let target = format!("{}{}", service.url, request.uri());
        *request.uri_mut() = target.parse().map_err(|_| upstream.failed("has an invalid URL"))?;
        // The client then names the service's own host, as a virtual host needs it.
        request.headers_mut().remove(header::HOST);
        headers::set(request.headers_mut(), "x-wx-service", &name);
        let client = self.client()?;
        let send = |request: Request<Outgoing>| client.request(request);
        let mut response = upstream.forward(request, send, forwarded.slot).await?;
        if let Ok(url) = service.url.parse() {
            response.extensions_mut().insert(ServerAddress::Remote(url));
        }
        Ok(response)
    }

    /// Fails with `PERMISSION_DENIED` if [`Self::forward`] would no longer admit the caller of `call`.
    pub async fn readmit(&self, call: &FunctionCall) -> Result<(), Failure> {
        let (scope, name) = (scope_of(call), &call.function);
        match self.store.get::<Service>(&scope, SERVICES, name).await? {
            Some(_) => self.admission.readmit_call(call, false).await,
            None => self.functions.readmit(call).await,
        }
    }

    fn client(&self) -> Result<&HttpClient, Failure> {
        let client = self.client.get_or_init(|| {
            let tls = public_client_config().map_err(|error| error.to_string())?;
            let mut client = ClientBuilder::new(tls).idle_timeout(CONNECTION_IDLE_MAX);
            client.tcp.set_nodelay(true);
            client.tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
            client.http.http1_max_buf_size(BUFFER_BYTES_MAX);
            Ok(client.build())
        });
        client.as_ref().map_err(|why| {
            let message = format!("failed to set up TLS for outside servers: {why}");
            Failure::new(ErrorCode::SysErr, message, Retry::Never)
        })
    }
}

fn scope_of(call: &FunctionCall) -> Scope {
    Scope { env: call.env.clone(), request_id: call.request_id.clone() }
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

fn not_found(message: String) -> Failure {
    Failure::new(ErrorCode::PathNotFound, message, Retry::Never)
}
