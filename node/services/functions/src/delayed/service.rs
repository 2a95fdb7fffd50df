//! The gRPC services `DelayedCalls` and `Timers`: permissions and audit entries.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto::delayed_calls_server::DelayedCalls;
use yunbase_server_proto::timers_server::Timers;
use yunbase_server_proto::{
    CancelDelayedCallsResponse, DelayedCallIds, ListDelayedCallsRequest, ListDelayedCallsResponse,
    ReleaseDelayedCallsResponse, RunDelayedCallRequest, RunTimerRequest, ScheduledRun,
};

use super::manage;
use super::turn::Outcome;
use crate::background::Background;
use crate::peer_client::without_waiting;
use crate::timers;

#[derive(Clone)]
pub(crate) struct ScheduleService {
    pub(crate) background: Arc<Background>,
    pub(crate) authenticator: Authenticator,
}

fn shown(outcome: Outcome) -> ScheduledRun {
    match outcome {
        Ok(answer) => {
            ScheduledRun { result: String::from_utf8_lossy(&answer.result).into_owned(), ..ScheduledRun::default() }
        }
        Err(failure) => {
            ScheduledRun { result: String::new(), error_code: failure.code.into_owned(), error: failure.message }
        }
    }
}

impl DelayedCalls for ScheduleService {
    async fn list_delayed_calls(
        &self,
        request: Request<ListDelayedCallsRequest>,
    ) -> Result<Response<ListDelayedCallsResponse>, Status> {
        let (args, method) = (request.get_ref(), "DelayedCalls/ListDelayedCalls");
        let call = self.authenticator.begin(&request, method, Action::FunctionRead, &args.env).await?;
        let listed = manage::list(&self.background.store, &call.scope, args).await;
        call.reply(listed)
    }

    async fn run_delayed_call(
        &self,
        request: Request<RunDelayedCallRequest>,
    ) -> Result<Response<ScheduledRun>, Status> {
        let (args, method) = (request.get_ref(), "DelayedCalls/RunDelayedCall");
        let call = self.authenticator.begin(&request, method, Action::DataWrite, &args.env).await?;
        let outcome = manage::run(&self.background, &call.scope, &args.id).await.map_err(without_waiting);
        let act = Act::new("function.run_delayed_call", &args.id);
        Ok(Response::new(call.finish(act, outcome.map(shown)).await?))
    }

    async fn release_delayed_calls(
        &self,
        request: Request<DelayedCallIds>,
    ) -> Result<Response<ReleaseDelayedCallsResponse>, Status> {
        let (args, method) = (request.get_ref(), "DelayedCalls/ReleaseDelayedCalls");
        let call = self.authenticator.begin(&request, method, Action::DataWrite, &args.env).await?;
        let outcome = manage::release(&self.background.store, &call.scope, &args.ids).await;
        let act = Act::new("function.release_delayed_calls", args.ids.join(","));
        Ok(Response::new(ReleaseDelayedCallsResponse { released: call.finish(act, outcome).await? }))
    }

    async fn cancel_delayed_calls(
        &self,
        request: Request<DelayedCallIds>,
    ) -> Result<Response<CancelDelayedCallsResponse>, Status> {
        let (args, method) = (request.get_ref(), "DelayedCalls/CancelDelayedCalls");
        let call = self.authenticator.begin(&request, method, Action::DataWrite, &args.env).await?;
        let outcome = manage::cancel(&self.background.store, &call.scope, &args.ids).await;
        let act = Act::new("function.cancel_delayed_calls", args.ids.join(","));
        Ok(Response::new(CancelDelayedCallsResponse { cancelled: call.finish(act, outcome).await? }))
    }
}

impl Timers for ScheduleService {
    async fn run_timer(&self, request: Request<RunTimerRequest>) -> Result<Response<ScheduledRun>, Status> {
        let args = request.get_ref();
        let call = self.authenticator.begin(&request, "Timers/RunTimer", Action::DataWrite, &args.env).await?;
        let outcome = timers::run_now(&self.background, &call.scope, &args.function, &args.timer).await;
        let act = Act::new("function.run_timer", &args.function);
        Ok(Response::new(call.finish(act, outcome.map(shown).map_err(without_waiting)).await?))
    }
}
