//! The routes of the gRPC services beside `Functions`, and the service `FunctionRollbacks`.

use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::roles::Action;
use yunbase_server_proto::dead_letters_server::DeadLettersServer;
use yunbase_server_proto::delayed_calls_server::DelayedCallsServer;
use yunbase_server_proto::function_rollbacks_server::{FunctionRollbacks, FunctionRollbacksServer};
use yunbase_server_proto::timers_server::TimersServer;
use yunbase_server_proto::{PlanFunctionRollbackRequest, RollbackPlan};

use super::{reads_data, status_of};
use crate::NodeFunctions;
use crate::dead_letters::{DeadLetterService, DeadLetters};
use crate::delayed::ScheduleService;
use crate::deploy::Deployer;

/// Serves `DeadLetters`, `DelayedCalls`, `Timers` and `FunctionRollbacks`.
pub fn grpc_routes(functions: &NodeFunctions, authenticator: Authenticator) -> axum::Router {
    let authenticator = authenticator.with_status(status_of);
    let letters =
        DeadLetterService { letters: DeadLetters(functions.background.clone()), authenticator: authenticator.clone() };
    let schedules = ScheduleService { background: functions.background.clone(), authenticator: authenticator.clone() };
    let rollbacks = RollbackService { deployer: functions.deployer.clone(), authenticator };
    Routes::new(DeadLettersServer::new(letters))
        .add_service(DelayedCallsServer::new(schedules.clone()))
        .add_service(TimersServer::new(schedules))
        .add_service(FunctionRollbacksServer::new(rollbacks))
        .into_axum_router()
        .reset_fallback()
}

struct RollbackService {
    deployer: Deployer,
    authenticator: Authenticator,
}

impl FunctionRollbacks for RollbackService {
    async fn plan_function_rollback(
        &self,
        request: Request<PlanFunctionRollbackRequest>,
    ) -> Result<Response<RollbackPlan>, Status> {
        let (args, method) = (request.get_ref(), "FunctionRollbacks/PlanFunctionRollback");
        let begun = self.authenticator.begin(&request, method, Action::SchemaView, &args.env);
        let call = begun.await?;
        let number = i64::try_from(args.number).unwrap_or(i64::MAX);
        let plan = self.deployer.plan_rollback(&call.scope, &args.name, number, reads_data(&call));
        call.reply(plan.await)
    }
}
