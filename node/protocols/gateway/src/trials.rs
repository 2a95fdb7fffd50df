//! The gRPC service `Trials`: runs a script or a function as an administrator, or with the rights and quotas of an end user.

use std::sync::Arc;
use std::time::Instant;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call as Trial};
use yunbase_auth::operators::access::Access;
use yunbase_auth::operators::gate::Gate;
use yunbase_auth::{Auth, Reason};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Call, CallFuture, Caller, Execute, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::roles::{Action as Permission, Place};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_script::{Action, Statement};
use yunbase_server_proto::trials_server::{Trials, TrialsServer};
use yunbase_server_proto::{CallAsUserRequest, CallAsUserResponse, RunScriptRequest, RunScriptResponse, TriggerRuns};

use crate::actions::CallContext;
use crate::functions::caller::{Callee, verify};
use crate::handler::{Trace, log};
use crate::statements::{Outcome, Runner};
use crate::{GatewayState, functions};

/// The largest event of a function, and some room for the other members.
const MESSAGE_BYTES_MAX: usize = 7 << 20;
const DEFAULT_LIMIT: u64 = 100;

type CountRuns = dyn Fn(Call) -> BoxFuture<'static, Result<Vec<TriggerRuns>, Failure>> + Send + Sync;

/// The executors for an administrator's script, which, unlike an app, must not run change triggers in bulk unasked.
pub struct ScriptWrites {
    /// Refuses a bulk update that would run a trigger.
    pub asking: Arc<dyn Execute>,
    /// Hides writes from triggers.
    pub skipping: Arc<dyn Execute>,
    /// The triggers that an update would run. It writes nothing.
    pub trigger_runs: Box<CountRuns>,
}

struct Service {
    state: GatewayState,
    writes: ScriptWrites,
    auth: Arc<Auth>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service `Trials`.
pub fn trial_routes(
    state: GatewayState,
    writes: ScriptWrites,
    auth: Arc<Auth>,
    authenticator: Authenticator,
) -> axum::Router {
    let server = TrialsServer::new(Service { state, writes, auth, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

/// Refuses every operation that writes, such as a pipeline with `$out`.
struct ReadOnly(Gate);

/// Keeps an update instead of running it, so that a dry run can check it.
struct KeepsUpdate {
    others: ReadOnly,
    update: Mutex<Option<Call>>,
}

impl Service {
    /// The executor that follows the caller's choice about triggers.
    fn executor(&self, request: &RunScriptRequest, is_bulk: bool) -> Result<Arc<dyn Execute>, Failure> {
        let refused = |message: String| Failure::new(ErrorCode::InvalidParam, message, Retry::Never);
        match request.triggers.as_str() {
            "" if is_bulk => Ok(self.writes.asking.clone()),
            "" | "run" => Ok(self.state.execute.clone()),
            "skip" if request.user.is_empty() => Ok(self.writes.skipping.clone()),
            "skip" => Err(refused("the writes of an end user always run triggers; omit the user or `skip`".to_owned())),
            other => Err(refused(format!("the choice for triggers is `{other:.20}`; use `run` or `skip`"))),
        }
    }

    /// The triggers that the update of `statement` would run.
    async fn trigger_runs(
        &self,
        runner: &Runner<'_>,
        gate: &Gate,
        statement: Statement,
    ) -> Result<Vec<TriggerRuns>, Failure> {
        let keeper = KeepsUpdate { others: ReadOnly(gate.clone()), update: Mutex::default() };
        let context = CallContext {
            execute: &keeper,
            transactions: gate,
            caller: runner.context.caller.clone(),
            env: runner.context.env.clone(),
            deadline: runner.context.deadline,
            request_id: runner.context.request_id,
        };
        let keeping = Runner { state: runner.state, context: &context, default_limit: runner.default_limit };
        keeping.run(statement).await?;
        let update = keeper.update.lock().take();
        match update {
            Some(call) => (self.writes.trigger_runs)(call).await,
            None => Ok(Vec::new()),
        }
    }

    async fn admit<T>(&self, request: &Request<T>, method: &str, (env, user): (&str, &str)) -> Result<Trial, Status> {
        // The gate checks each operation of an administrator. Acting as a user needs the right to reset that user's password.
        let permission = if user.is_empty() { Permission::DataRead } else { Permission::UserChange };
        self.authenticator.begin(request, method, permission, env).await
    }

    /// Begins a session as the user `name`. The audit entry is written first, so that it exists whatever happens next.
    async fn impersonate(&self, trial: &Trial, name: &str, purpose: String) -> Result<Caller, Failure> {
        let scope = self.scope(trial)?;
        let user = self.auth.begin_impersonation(&scope, name).await;
        let user = user.map_err(|error| {
            let code = match error.reason {
                Reason::UserNotFound => ErrorCode::DocumentNotFound.as_str(),
                reason => reason.action_code(),
            };
            Failure::new(code, error.message, Retry::Never)
        })?;
        let act = Act::new("user.impersonate", &user.uid).with(purpose);
        trial.audit(act).await;
        Ok(Caller::User(Arc::new(user)))
    }

    async fn end_session(&self, trial: &Trial, caller: &Caller) {
        if let (Caller::User(user), Ok(scope)) = (caller, self.scope(trial))
            && let Err(error) = self.auth.end_impersonation(&scope, user).await
        {
            tracing::warn!(env = trial.scope.env, %error, "failed to end the session of a trial; it expires by itself");
        }
    }

    fn scope(&self, trial: &Trial) -> Result<yunbase_auth::Scope, Failure> {
        let timeout = self.state.limits.request_deadline;
        Ok(self.auth.scope(&trial.scope.env, &trial.origin.request_id, timeout, None)?)
    }

    async fn script(
        &self,
        trial: &Trial,
        request: &RunScriptRequest,
        response: &mut RunScriptResponse,
    ) -> Result<Outcome, Failure> {
        let (state, text, began) = (&self.state, &request.script, Instant::now());
        let now_ms = state.clock.now_unix_ms();
        let statement =
            yunbase_net::aside::aside(text.len(), || yunbase_script::parse(text, now_ms)).map_err(|error| {
                Failure::new(ErrorCode::InvalidParam, format!("cannot parse the script: {error}"), Retry::Never)
            })?;
        let (action, is_change) = describe(&statement.action);
        (response.action, response.is_change) = (action.to_owned(), is_change);
        response.collection.clone_from(&statement.collection);
        // An end user's script stands for her app.
        let is_bulk = request.user.is_empty() && is_bulk_update(&statement);
        let execute = self.executor(request, is_bulk)?;
        let may_write = trial.admitted.access.allows(Permission::DataWrite, Place::Environment(&trial.scope.env));
        let verb = if request.dry_run && is_change { "count" } else { action };
        let (caller, access) = match request.user.as_str() {
            "" => (trial.admitted.caller.clone(), trial.admitted.access.clone()),
            name => {
                let purpose = format!("{verb} {}", statement.collection);
                (self.impersonate(trial, name, purpose).await?, Access::User)
            }
        };
        let trace = Trace {
            env: trial.scope.env.clone(),
            action: format!("database.{verb}"),
            target: statement.collection.clone(),
            identified: Some(caller.clone()),
            ..Trace::default()
        };
        let gate =
            Gate::new(execute, state.transactions.clone(), state.operators.clone(), access, trial.admitted.address);
        let read_only = ReadOnly(gate.clone());
        let context = CallContext {
            execute: if request.dry_run { &read_only } else { &gate },
            transactions: &gate,
            caller,
            env: trial.scope.env.clone(),
            deadline: Instant::now() + state.limits.request_deadline,
            request_id: &trial.origin.request_id,
        };
        let runner = Runner { state, context: &context, default_limit: DEFAULT_LIMIT };
        let outcome = match request.dry_run && is_change {
            true => {
                let previewing = async {
                    let outcome = preview(&runner, &statement).await?;
                    if is_bulk && may_write {
                        response.triggers = self.trigger_runs(&runner, &gate, statement).await?;
                    }
                    Ok::<Outcome, Failure>(outcome)
                };
                previewing.await
            }
            false => runner.run(statement).await,
        };
        log(state, outcome.as_ref().map(|_| 0), context.request_id, &trace, began);
        self.end_session(trial, &context.caller).await;
        outcome
    }

    async fn call(&self, trial: &Trial, request: CallAsUserRequest) -> Result<String, Failure> {
        functions::check_event(request.event.as_bytes(), self.state.limits.json_depth_max)?;
        let backend = functions::door(&self.state)?;
        let caller = self.impersonate(trial, &request.user, format!("call {}", request.function)).await?;
        let (state, address) = (&self.state, trial.admitted.address);
        let outcome = async {
            let (execute, transactions) = (state.execute.clone(), state.transactions.clone());
            let gate = Gate::new(execute, transactions, None, Access::User, address);
            let callee = Callee {
                env: &trial.scope.env,
                name: &request.function,
                request_id: &trial.origin.request_id,
                deadline: Instant::now() + state.limits.request_deadline,
            };
            let verified = verify(state, &gate, caller.clone(), callee).await?;
            let call = FunctionCall {
                event: request.event.into(),
                deadline: Instant::now() + functions::CALL_MAX,
                ..verified.into_call(state, Source::Call, address)?
            };
            backend.calls.call(call).await
        };
        let outcome = outcome.await;
        self.end_session(trial, &caller).await;
        Ok(String::from_utf8_lossy(&outcome?.result).into_owned())
    }
}

/// The name of an action, and whether it changes documents.
fn describe(action: &Action) -> (&'static str, bool) {
    match action {
        Action::Get { .. } => ("get", false),
        Action::Count => ("count", false),
        Action::Aggregate(_) => ("aggregate", false),
        Action::Add(_) => ("add", true),
        Action::Update(_) => ("update", true),
        Action::Set(_) => ("set", true),
        Action::Remove => ("remove", true),
    }
}

/// Whether `statement` is an update whose filter does not name one document, as `doc(id)` does.
fn is_bulk_update(statement: &Statement) -> bool {
    let id = &statement.filter["_id"];
    matches!(statement.action, Action::Update(_)) && !id.is_string() && !id.is_number()
}

/// Counts the documents that a change would touch.
async fn preview(runner: &Runner<'_>, statement: &Statement) -> Result<Outcome, Failure> {
    let matched = match &statement.action {
        Action::Add(documents) => documents.len() as u64,
        Action::Set(_) => 1,
        _ => runner.count(statement).await.map_err(|mut failure| {
            if failure.code == ErrorCode::DatabasePermissionDenied {
                failure.message = format!("cannot count the documents that the change would touch: {}; `yunbase db run --yes` runs it without counting", failure.message);
            }
            failure
        })?,
    };
    Ok(Outcome { matched, ..Outcome::default() })
}

impl Execute for ReadOnly {
    fn execute(&self, call: Call) -> CallFuture {
        if call.op.is_read() && !call.op.has_output() {
            return self.0.execute(call);
        }
        let message = "a dry run cannot run a pipeline that writes; remove its last stage to see the documents";
        Box::pin(std::future::ready(Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))))
    }
}

impl Execute for KeepsUpdate {
    fn execute(&self, call: Call) -> CallFuture {
        if !matches!(call.op, Op::Update { .. }) {
            return self.others.execute(call);
        }
        *self.update.lock() = Some(call);
        Box::pin(std::future::ready(Ok(OpReply::Updated {
            matched: 0,
            modified: 0,
            upserted_id: None,
            document: None,
        })))
    }
}

impl Trials for Service {
    async fn run_script(&self, request: Request<RunScriptRequest>) -> Result<Response<RunScriptResponse>, Status> {
        let message = request.get_ref();
        let trial = self.admit(&request, "Trials/RunScript", (&message.env, &message.user)).await?;
        let mut response =
            RunScriptResponse { request_id: trial.origin.request_id.clone(), ..RunScriptResponse::default() };
        match Box::pin(self.script(&trial, message, &mut response)).await {
            Ok(outcome) => {
                response.ids = outcome.ids.iter().map(ToString::to_string).collect();
                (response.documents, response.matched, response.changed) =
                    (outcome.documents, outcome.matched, outcome.changed);
            }
            Err(failure) => {
                (response.code, response.message) = (failure.code.into_owned(), failure.message);
            }
        }
        Ok(Response::new(response))
    }

    async fn call_as_user(&self, request: Request<CallAsUserRequest>) -> Result<Response<CallAsUserResponse>, Status> {
        let message = request.get_ref();
        let trial = self.admit(&request, "Trials/CallAsUser", (&message.env, &message.user)).await?;
        if message.user.is_empty() {
            return Err(Status::invalid_argument(
                "`user` is empty; name a user, or call `Functions/Invoke` as an administrator",
            ));
        }
        let mut response =
            CallAsUserResponse { request_id: trial.origin.request_id.clone(), ..CallAsUserResponse::default() };
        match Box::pin(self.call(&trial, request.into_inner())).await {
            Ok(result) => response.result = result,
            Err(failure) => {
                (response.code, response.message) = (failure.code.into_owned(), failure.message);
            }
        }
        Ok(Response::new(response))
    }
}
