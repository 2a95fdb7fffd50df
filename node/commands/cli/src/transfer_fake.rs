//! The SDK's fake server, with the services that only imports and exports use. It has no triggers and does not record merges.

use std::collections::HashMap;
use std::sync::Mutex;

use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_client::testing::fake::Fake;
use yunbase_server_proto::bulk_server::{Bulk, BulkServer};
use yunbase_server_proto::workbooks_server::{Workbooks, WorkbooksServer};
use yunbase_server_proto::{
    BeginImportRequest, BeginImportResponse, BeginMergeRequest, BeginMergeResponse, CheckTriggersRequest,
    CheckTriggersResponse, CheckWriteRequest, CheckWriteResponse, FinishImportRequest, FinishImportResponse,
    FinishMergeRequest, FinishMergeResponse, GetWorkbookKeyRequest, GetWorkbookKeyResponse,
};
use yunbase_transfer::read::IdSeed;

type Reply<T> = Result<Response<T>, Status>;

/// Starts one endpoint.
pub(crate) async fn start() -> Fake {
    let services = Routes::new(BulkServer::new(Imports::default())).add_service(WorkbooksServer::new(FixedKey));
    Fake::start_with(1, services).await
}

/// The seeds of the unfinished imports, by collection and key.
#[derive(Default)]
struct Imports(Mutex<HashMap<(String, String), IdSeed>>);

impl Bulk for Imports {
    async fn check_write(&self, _: Request<CheckWriteRequest>) -> Reply<CheckWriteResponse> {
        Err(Status::unimplemented("the fake does not check writes"))
    }

    async fn check_triggers(&self, _: Request<CheckTriggersRequest>) -> Reply<CheckTriggersResponse> {
        Ok(Response::new(CheckTriggersResponse::default()))
    }

    async fn begin_import(&self, request: Request<BeginImportRequest>) -> Reply<BeginImportResponse> {
        let BeginImportRequest { collection, key, .. } = request.into_inner();
        let seed = *self.0.lock().unwrap().entry((collection, key)).or_insert_with(|| IdSeed::new(0));
        Ok(Response::new(BeginImportResponse { id_seed: seed.to_string() }))
    }

    async fn finish_import(&self, request: Request<FinishImportRequest>) -> Reply<FinishImportResponse> {
        let FinishImportRequest { collection, key, .. } = request.into_inner();
        self.0.lock().unwrap().remove(&(collection, key));
        Ok(Response::new(FinishImportResponse {}))
    }

    async fn begin_merge(&self, _: Request<BeginMergeRequest>) -> Reply<BeginMergeResponse> {
        Ok(Response::new(BeginMergeResponse {}))
    }

    async fn finish_merge(&self, _: Request<FinishMergeRequest>) -> Reply<FinishMergeResponse> {
        Ok(Response::new(FinishMergeResponse {}))
    }
}

struct FixedKey;

impl Workbooks for FixedKey {
    async fn get_workbook_key(&self, _: Request<GetWorkbookKeyRequest>) -> Reply<GetWorkbookKeyResponse> {
        Ok(Response::new(GetWorkbookKeyResponse { key: vec![7; 32].into() }))
    }
}
