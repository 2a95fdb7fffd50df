//! The gRPC service `Visits`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_base::roles::Action;
use yunbase_server_proto as proto;
use yunbase_server_proto::visits_server::{Visits, VisitsServer};

use super::DAYS_KEPT;
use crate::Auth;
use crate::grpc::Authenticator;
use crate::service::status_of;
use crate::store::PAGE_MAX;

const MESSAGE_BYTES_MAX: usize = 128 << 10;
const DAYS_DEFAULT: u32 = 30;

struct Rpc {
    auth: Arc<Auth>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service.
pub fn grpc_routes(auth: Arc<Auth>, authenticator: Authenticator) -> axum::Router {
    let server = VisitsServer::new(Rpc { auth, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

impl Visits for Rpc {
    async fn get_last_visits(
        &self,
        request: Request<proto::GetLastVisitsRequest>,
    ) -> Result<Response<proto::GetLastVisitsResponse>, Status> {
        let proto::GetLastVisitsRequest { env, uids } = request.get_ref();
        let call = self.authenticator.begin(&request, "Visits/GetLastVisits", Action::UserView, env).await?;
        let scope = self.auth.scope_of(&call)?;
        if uids.len() as u64 > PAGE_MAX {
            let message = format!("the request names {} users; name at most {PAGE_MAX}", uids.len());
            return Err(Status::invalid_argument(message));
        }
        let visits = self.auth.last_visits(&scope, uids).await.map_err(status_of)?;
        let visits = visits.into_iter().map(|visit| proto::LastVisit { uid: visit.uid, at_ms: visit.at_ms });
        Ok(Response::new(proto::GetLastVisitsResponse { visits: visits.collect() }))
    }

    async fn list_active_users(
        &self,
        request: Request<proto::ListActiveUsersRequest>,
    ) -> Result<Response<proto::ListActiveUsersResponse>, Status> {
        let proto::ListActiveUsersRequest { env, days } = request.get_ref();
        let call = self.authenticator.begin(&request, "Visits/ListActiveUsers", Action::UserView, env).await?;
        let scope = self.auth.scope_of(&call)?;
        let count = match *days {
            0 => DAYS_DEFAULT,
            days @ ..=DAYS_KEPT => days,
            days => {
                return Err(Status::invalid_argument(format!(
                    "{days} days were requested; only the last {DAYS_KEPT} are kept"
                )));
            }
        };
        let days = self.auth.active_users(&scope, count).await.map_err(status_of)?;
        let days = days.into_iter().map(|day| proto::ActiveUsers {
            day: day.date,
            active: day.active.unsigned_abs(),
            created: day.created.unsigned_abs(),
        });
        Ok(Response::new(proto::ListActiveUsersResponse { days: days.collect() }))
    }
}
