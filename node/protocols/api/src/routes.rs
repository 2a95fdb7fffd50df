//! The routes of the public gRPC services and of their JSON mapping.

use tonic::service::Routes;
use yunbase_auth::audit::service::AuditService;
use yunbase_auth::operators::service::OperatorsService;
use yunbase_auth::service::AuthService;
use yunbase_backups::BackupService;
use yunbase_cluster::routes::ClusterServices;
use yunbase_functions::FunctionService;
use yunbase_json_api::JsonApi;

use crate::aliases::AliasesService;
use crate::certificates::CertificateService;
use crate::data_service::DataService;
use crate::doctor::DoctorService;
use crate::file_links::FileLinkService;
use crate::insight::service::InsightService;
use crate::rules::RulesService;
use crate::storage::StorageService;
use crate::workbooks::WorkbookService;
use crate::workers::WorkersService;

/// The services of package `yunbase.v1`.
#[allow(missing_docs, reason = "each field is the service of that name")]
pub struct GrpcServices {
    pub data: DataService,
    pub rules: RulesService,
    pub cluster: ClusterServices,
    pub aliases: AliasesService,
    pub certificates: CertificateService,
    pub auth: AuthService,
    pub operators: OperatorsService,
    pub audit: AuditService,
    pub storage: StorageService,
    pub file_links: FileLinkService,
    pub workbooks: WorkbookService,
    pub functions: FunctionService,
    pub workers: WorkersService,
    pub insight: InsightService,
    pub doctor: DoctorService,
    pub backups: BackupService,
}

impl GrpcServices {
    /// Routes that serve them, and the gRPC routes `others`, as gRPC and as JSON.
    pub fn into_routes(self, others: axum::Router) -> anyhow::Result<axum::Router> {
        let data = Routes::new(self.data.bulk_server())
            .add_service(self.data.documents_server())
            .add_service(self.data.feed_server())
            .add_service(self.data.into_server());
        let routes = self.cluster.mount(data);
        let file_moves = self.storage.move_server();
        let purge = self.storage.purge_server(self.backups.cluster.clone());
        let services = self
            .backups
            .mount(routes)
            .add_service(self.rules.into_server())
            .add_service(self.aliases.into_server())
            .add_service(self.certificates.into_server())
            .add_service(self.auth.into_server())
            .add_service(self.operators.into_server())
            .add_service(self.audit.into_server())
            .add_service(file_moves)
            .add_service(purge)
            .add_service(self.storage.into_server())
            .add_service(self.file_links.into_server())
            .add_service(self.workbooks.into_server())
            .add_service(self.functions.into_server())
            .add_service(self.workers.into_server())
            .add_service(self.insight.advice_server())
            .add_service(self.insight.into_server())
            .add_service(self.doctor.into_server())
            .into_axum_router()
            // An unknown path gets a plain 404, which gRPC clients understand as well.
            .reset_fallback()
            .merge(others.reset_fallback());
        let services = yunbase_net::middleware::around(services, crate::preconditions::enforce);
        Ok(JsonApi::new()?.in_front_of(services))
    }
}
