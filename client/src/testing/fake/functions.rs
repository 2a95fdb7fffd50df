//! Fake cloud functions: versions without code. A call echoes its event, or fails if the event requests it.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use futures::Stream;
use tonic::{Code, Request as Call, Response as Reply, Status};

use super::files::FileFault;
use super::{SECRET_ID, SECRET_KEY, Shared, lock};
use crate::auth::Authorization;
use crate::proto::functions_server::Functions;
use crate::proto::{self, FunctionInfo, FunctionLogEntry, FunctionVersion, Retry};
use crate::status::failed;

/// An event that makes a call fail.
pub const FAILING_EVENT: &str = r#""fail""#;

/// Creation time of the first version; later ones follow a second apart.
const FIRST_MS: i64 = 1_700_000_000_000;

/// Functions and logs.
#[derive(Default)]
pub struct FunctionStore {
    functions: BTreeMap<String, (FunctionInfo, Vec<FunctionVersion>)>,
    made: i64,
    /// What has been logged.
    pub logs: Vec<FunctionLogEntry>,
    /// Requests, by method.
    pub requests: Vec<&'static str>,
    /// The last deploy, as it was asked for.
    pub deployed: Vec<proto::DeployedFunction>,
    /// Secrets that were set.
    pub secrets: BTreeMap<String, String>,
}

impl FunctionStore {
    /// The live version of a function; 0 = there is none.
    pub fn live(&self, name: &str) -> u64 {
        let version = self.functions.get(name).and_then(|(info, _)| info.version.as_ref());
        version.map_or(0, |version| version.number)
    }

    /// Deploys a function as somebody else would.
    pub fn deploy_as(&mut self, who: &str, name: &str, digest: &str) {
        let function = proto::DeployedFunction {
            name: name.to_owned(),
            config: Some(proto::FunctionConfig::default()),
            ..proto::DeployedFunction::default()
        };
        self.add(&function, digest.to_owned(), who);
    }

    fn find(&mut self, name: &str) -> Result<&mut (FunctionInfo, Vec<FunctionVersion>), Status> {
        let missing = || refused(Code::NotFound, "FUNCTION_NOT_FOUND", &format!("there is no function `{name}`"));
        self.functions.get_mut(name).ok_or_else(missing)
    }

    fn add(&mut self, request: &proto::DeployedFunction, digest: String, who: &str) -> FunctionInfo {
        self.made += 1;
        let (info, versions) = self.functions.entry(request.name.clone()).or_default();
        let version = FunctionVersion {
            number: versions.len() as u64 + 1,
            digest,
            config: request.config.clone(),
            created_at_ms: FIRST_MS + self.made * 1000,
            created_by: who.to_owned(),
            ..FunctionVersion::default()
        };
        versions.insert(0, version.clone());
        info.name.clone_from(&request.name);
        info.version = Some(version);
        info.variables.extend(request.variables.clone());
        info.clone()
    }
}

fn refused(class: Code, code: &str, message: &str) -> Status {
    failed(class, code, message, Retry::Never, "fake")
}

/// The service of one endpoint.
pub(super) struct Service {
    shared: Arc<Shared>,
}

type Answer<T> = Result<Reply<T>, Status>;

impl Service {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }

    /// Admits a request, unless it must fail before execution.
    fn admit<T>(&self, method: &'static str, call: &Call<T>) -> Result<Option<FileFault>, Status> {
        let value = call.metadata().get("authorization");
        let value = value.and_then(|value| value.to_str().ok()).unwrap_or_default();
        let full = format!("/yunbase.v1.Functions/{method}");
        match Authorization::parse(value) {
            Ok(Authorization::Signed(signed)) if signed.secret_id == SECRET_ID && signed.verify(SECRET_KEY, &full) => {}
            _ => return Err(Status::unauthenticated("the signature does not match")),
        }
        lock(&self.shared.functions).requests.push(method);
        match lock(&self.shared.function_faults).pop_front() {
            Some(FileFault::Unavailable) => {
                let code = "RESOURCE_UNAVAILABLE";
                Err(failed(Code::Unavailable, code, "as ordered", Retry::Safe, "fake"))
            }
            fault => Ok(fault),
        }
    }
}

fn answered<T>(fault: Option<FileFault>, answer: T) -> Answer<T> {
    match fault {
        Some(FileFault::LoseAnswer) => Err(Status::unknown("transport error")),
        _ => Ok(Reply::new(answer)),
    }
}

impl Functions for Service {
    async fn deploy(&self, call: Call<proto::DeployFunctionsRequest>) -> Answer<proto::DeployFunctionsResponse> {
        let fault = self.admit("Deploy", &call)?;
        let request = call.into_inner();
        let mut store = lock(&self.shared.functions);
        for function in &request.functions {
            if !function.force && store.live(&function.name) != function.base {
                return Err(refused(Code::Aborted, "FUNCTION_CONFLICT", &function.name));
            }
        }
        let mut functions = Vec::new();
        for function in &request.functions {
            // The SDK's own tests name packages as the command line does: by their digests.
            let digest = match function.package_path.rsplit('/').next().unwrap_or_default() {
                "" => {
                    let (info, _) = store.find(&function.name)?;
                    info.version.clone().unwrap_or_default().digest
                }
                name => name.trim_end_matches(".tar").to_owned(),
            };
            if request.dry_run {
                functions.push(FunctionInfo { name: function.name.clone(), ..FunctionInfo::default() });
                continue;
            }
            lock(&self.shared.files).remove(&function.package_path);
            functions.push(store.add(function, digest, "me"));
        }
        store.deployed = request.functions;
        let reply = proto::DeployFunctionsResponse { functions, warnings: Vec::new(), no_node_runs: Some(false) };
        answered(fault, reply)
    }

    async fn list(&self, call: Call<proto::ListFunctionsRequest>) -> Answer<proto::ListFunctionsResponse> {
        let fault = self.admit("List", &call)?;
        let store = lock(&self.shared.functions);
        let functions = store.functions.values().map(|(info, _)| info.clone()).collect();
        answered(fault, proto::ListFunctionsResponse { functions })
    }

    async fn describe(&self, call: Call<proto::DescribeFunctionRequest>) -> Answer<proto::DescribeFunctionResponse> {
        let fault = self.admit("Describe", &call)?;
        let mut store = lock(&self.shared.functions);
        let (info, versions) = store.find(&call.into_inner().name)?;
        let reply = proto::DescribeFunctionResponse { function: Some(info.clone()), versions: versions.clone() };
        answered(fault, reply)
    }

    async fn source(&self, call: Call<proto::FunctionSourceRequest>) -> Answer<proto::FunctionSourceResponse> {
        self.admit("Source", &call)?;
        Err(Status::unimplemented("versions of the stand-in have no code"))
    }

    async fn deploy_source(&self, call: Call<proto::DeploySourceRequest>) -> Answer<proto::DeployFunctionsResponse> {
        self.admit("DeploySource", &call)?;
        Err(Status::unimplemented("versions of the stand-in have no code"))
    }

    async fn rollback(&self, call: Call<proto::RollbackFunctionRequest>) -> Answer<proto::RollbackFunctionResponse> {
        let fault = self.admit("Rollback", &call)?;
        let request = call.into_inner();
        let mut store = lock(&self.shared.functions);
        let live = store.live(&request.name);
        let number = if request.number == 0 { live.saturating_sub(1) } else { request.number };
        let (info, versions) = store.find(&request.name)?;
        let version = versions.iter().find(|version| version.number == number);
        let missing = || refused(Code::NotFound, "FUNCTION_QUALIFIER_NOT_FOUND", "there is no such version");
        info.version = Some(version.ok_or_else(missing)?.clone());
        let function = Some(info.clone());
        answered(fault, proto::RollbackFunctionResponse { function })
    }

    async fn delete(&self, call: Call<proto::DeleteFunctionRequest>) -> Answer<proto::DeleteFunctionResponse> {
        let fault = self.admit("Delete", &call)?;
        let removed = lock(&self.shared.functions).functions.remove(&call.into_inner().name);
        let existed = removed.is_some();
        answered(fault, proto::DeleteFunctionResponse { existed })
    }

    async fn configure(&self, call: Call<proto::ConfigureFunctionRequest>) -> Answer<proto::ConfigureFunctionResponse> {
        let fault = self.admit("Configure", &call)?;
        let request = call.into_inner();
        let mut store = lock(&self.shared.functions);
        let (info, _) = store.find(&request.name)?;
        info.variables.extend(request.variables);
        info.variables.retain(|name, _| !request.removed.contains(name));
        info.secrets.extend(request.secrets.keys().cloned());
        info.secrets.retain(|name| !request.removed.contains(name));
        let function = Some(info.clone());
        store.secrets.extend(request.secrets);
        answered(fault, proto::ConfigureFunctionResponse { function })
    }

    async fn invoke(&self, call: Call<proto::InvokeFunctionRequest>) -> Answer<proto::InvokeFunctionResponse> {
        let fault = self.admit("Invoke", &call)?;
        let request = call.into_inner();
        let mut store = lock(&self.shared.functions);
        store.find(&request.name)?;
        let is_failure = request.event == FAILING_EVENT;
        let entry = FunctionLogEntry {
            request_id: request.request_id,
            number: store.live(&request.name),
            function: request.name,
            outcome: if is_failure { "FUNCTION_INVOCATION_FAILED" } else { "ok" }.into(),
            started_at_ms: FIRST_MS + store.logs.len() as i64,
            source: "invoke".into(),
            ..FunctionLogEntry::default()
        };
        store.logs.push(entry.clone());
        let reply = proto::InvokeFunctionResponse {
            result: if is_failure { bytes::Bytes::new() } else { request.event },
            entry: Some(entry),
        };
        answered(fault, reply)
    }

    type LogsStream = Pin<Box<dyn Stream<Item = Result<FunctionLogEntry, Status>> + Send>>;

    /// Streams matching logs; stays open with `follow`.
    async fn logs(&self, call: Call<proto::FunctionLogsRequest>) -> Answer<Self::LogsStream> {
        let fault = self.admit("Logs", &call)?;
        let request = call.into_inner();
        let store = lock(&self.shared.functions);
        let is_wanted = |entry: &&FunctionLogEntry| {
            entry.started_at_ms >= request.since_ms
                && (request.name.is_empty() || entry.function == request.name)
                && (!request.failures || entry.outcome != "ok")
        };
        let mut entries: Vec<_> = store.logs.iter().filter(is_wanted).cloned().map(Ok).collect();
        if let Some(FileFault::CutAfter(count)) = fault {
            entries.truncate(count);
            entries.push(Err(Status::unknown("transport error")));
        }
        let entries = futures::stream::iter(entries);
        let entries: Self::LogsStream = match request.follow {
            true => Box::pin(futures::StreamExt::chain(entries, futures::stream::pending())),
            false => Box::pin(entries),
        };
        answered(None, entries)
    }
}
