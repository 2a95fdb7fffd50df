//! The gRPC services `Alerts` and `Jobs`.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::{precondition, raw};
use yunbase_net::status::status_of;
use yunbase_server_proto::alerts_server::{self, AlertsServer};
use yunbase_server_proto::jobs_server::{Jobs, JobsServer};
use yunbase_server_proto::{
    Alert, AlertReceiver, ListAlertReceiversRequest, ListAlertReceiversResponse, ListAlertsRequest, ListAlertsResponse,
    ListJobsRequest, ListJobsResponse, RemoveAlertReceiverRequest, RemoveAlertReceiverResponse,
    SetAlertReceiverRequest, TestAlertReceiverRequest, TestAlertReceiverResponse,
};

use crate::engine::Alerts;
use crate::message::Message;
use crate::peers::own_jobs;
use crate::receivers::Receiver;
use crate::texts::Language;
use crate::webhook::{Format, Webhook};

const REQUEST_BYTES_MAX: usize = 64 << 10;
const NAME_BYTES_MAX: usize = 64;
const RECEIVERS_MAX: usize = 16;
/// Attempts at a change while others change the receivers.
const ATTEMPTS_MAX: usize = 8;

/// The routes of both services.
pub fn grpc_routes(alerts: Arc<Alerts>, authenticator: Authenticator) -> axum::Router {
    let service = Arc::new(Service { alerts, authenticator, tests: Semaphore::new(RECEIVERS_MAX) });
    Routes::new(AlertsServer::from_arc(service.clone()).max_decoding_message_size(REQUEST_BYTES_MAX))
        .add_service(JobsServer::from_arc(service).max_decoding_message_size(REQUEST_BYTES_MAX))
        .into_axum_router()
        .reset_fallback()
}

struct Service {
    alerts: Arc<Alerts>,
    authenticator: Authenticator,
    /// Limits the test messages in progress.
    tests: Semaphore,
}

impl Service {
    /// The current receivers or, without a quorum, the last known ones.
    async fn receivers(&self, origin: &Origin) -> Result<Vec<Receiver>, Status> {
        self.authenticator.catch_up().await;
        let receivers = self.alerts.receivers.local().await;
        receivers.map_err(|failure| status_of(failure, &origin.request_id))
    }

    /// Edits the receivers, in one commit with the audit entry.
    async fn edit<T>(
        &self,
        origin: &Origin,
        act: &Act,
        dry_run: bool,
        edit: impl Fn(&mut Vec<Receiver>) -> Result<T, Status>,
    ) -> Result<T, Status> {
        let failed = |failure| status_of(failure, &origin.request_id);
        let (store, audit) = (&self.alerts.receivers, self.authenticator.operators().audit());
        for _ in 0..ATTEMPTS_MAX {
            let (mut receivers, mut changes) = store.read().await.map_err(failed)?;
            let result = edit(&mut receivers)?;
            changes.tell(audit.entry(origin, act).map_err(failed)?);
            if dry_run || store.write(receivers, changes).await.map_err(failed)? {
                return Ok(result);
            }
        }
        Err(Status::aborted("the alert receivers are being modified concurrently; retry"))
    }

    fn describe(&self, receiver: &Receiver) -> AlertReceiver {
        let ledger = self.alerts.ledger.borrow();
        let last = ledger.last_attempt(receiver).cloned().unwrap_or_default();
        AlertReceiver {
            name: receiver.name.clone(),
            format: receiver.format.as_str().to_owned(),
            language: receiver.language.pick("en", "zh").to_owned(),
            signed: receiver.encrypted_secret.is_some(),
            pending: ledger.pending(receiver, now_ms()).len() as u32,
            last_attempt_at_ms: last.at_ms,
            last_error: last.error.unwrap_or_default(),
        }
    }
}

/// The error omits the name, which may be a misplaced URL.
fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(format!("the name of an alert receiver must have 1 to {NAME_BYTES_MAX} letters, digits, `-` or `_`"))
}

/// Settings that the request omits keep their `present` values. The secret stays only with its format.
fn parse(
    request: &SetAlertReceiverRequest,
    present: Option<&Receiver>,
    present_secret: Option<String>,
) -> Result<(Webhook, Language), String> {
    check_name(&request.name)?;
    let format = match present.filter(|_| request.format.is_empty()) {
        Some(present) => present.format,
        None => Format::parse(&request.format)?,
    };
    let language = match present.filter(|_| request.language.is_empty()) {
        Some(present) => present.language,
        None => Language::parse(&request.language)?,
    };
    let secret = match request.secret.is_empty() {
        true => present_secret.filter(|_| present.is_some_and(|present| present.format == format)),
        false => Some(request.secret.clone()),
    };
    let webhook = Webhook { format, url: request.url.clone(), secret };
    webhook.check()?;
    Ok((webhook, language))
}

fn take(receivers: &mut Vec<Receiver>, name: &str) -> Result<Receiver, Status> {
    check_name(name).map_err(Status::invalid_argument)?;
    match receivers.iter().position(|receiver| receiver.name == name) {
        Some(index) => Ok(receivers.remove(index)),
        None => Err(Status::not_found(format!("alert receiver `{name}` does not exist"))),
    }
}

/// Checks the condition of the current request against the receiver with this name.
fn check_condition(receivers: &[Receiver], name: &str, request_id: &str) -> Result<(), Status> {
    let present = receivers.iter().find(|receiver| receiver.name == name).map(raw).transpose();
    let checked = present.and_then(|present| precondition::check(name, present.as_ref()));
    checked.map_err(|failure| status_of(failure, request_id))
}

impl alerts_server::Alerts for Service {
    async fn set_alert_receiver(
        &self,
        request: Request<SetAlertReceiverRequest>,
    ) -> Result<Response<AlertReceiver>, Status> {
        let origin =
            self.authenticator.authorize_on_cluster(&request, "Alerts/SetAlertReceiver", Action::ClusterChange).await?;
        let (request, store) = (request.get_ref(), &self.alerts.receivers);
        let present = self.receivers(&origin).await?.into_iter().find(|receiver| receiver.name == request.name);
        // A receiver that cannot be decrypted must still be replaceable.
        let secret = present.as_ref().and_then(|present| store.decrypt(present).ok()?.secret);
        let (webhook, language) = parse(request, present.as_ref(), secret).map_err(Status::invalid_argument)?;
        let act = Act::new("alert.set", &request.name).with(webhook.format.as_str());
        let set = self.edit(&origin, &act, request.dry_run, |receivers| {
            check_condition(receivers, &request.name, &origin.request_id)?;
            let set_at_ms = match take(receivers, &request.name) {
                // The same webhook must not get the firing alerts again.
                Ok(old) if store.decrypt(&old).is_ok_and(|old| old == webhook) => old.set_at_ms,
                Ok(old) => now_ms().max(old.set_at_ms + 1),
                Err(_) => now_ms(),
            };
            if receivers.len() >= RECEIVERS_MAX {
                return Err(Status::resource_exhausted(format!(
                    "a cluster can have at most {RECEIVERS_MAX} alert receivers; remove one first"
                )));
            }
            let receiver = store.encrypt(&request.name, language, &webhook, set_at_ms);
            let receiver = receiver.map_err(|failure| status_of(failure, &origin.request_id))?;
            let described = self.describe(&receiver);
            receivers.push(receiver);
            Ok(described)
        });
        set.await.map(Response::new)
    }

    async fn list_alert_receivers(
        &self,
        request: Request<ListAlertReceiversRequest>,
    ) -> Result<Response<ListAlertReceiversResponse>, Status> {
        let origin =
            self.authenticator.authorize_on_cluster(&request, "Alerts/ListAlertReceivers", Action::ClusterView).await?;
        let receivers = self.receivers(&origin).await?;
        for receiver in &receivers {
            let content = raw(receiver).map_err(|failure| status_of(failure, &origin.request_id))?;
            precondition::note(&receiver.name, &content);
        }
        let receivers = receivers.iter().map(|one| self.describe(one)).collect();
        Ok(Response::new(ListAlertReceiversResponse { receivers }))
    }

    async fn remove_alert_receiver(
        &self,
        request: Request<RemoveAlertReceiverRequest>,
    ) -> Result<Response<RemoveAlertReceiverResponse>, Status> {
        let method = "Alerts/RemoveAlertReceiver";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::ClusterChange).await?;
        let RemoveAlertReceiverRequest { name, dry_run } = request.into_inner();
        let act = Act::new("alert.remove", &name);
        self.edit(&origin, &act, dry_run, |receivers| {
            check_condition(receivers, &name, &origin.request_id)?;
            take(receivers, &name)
        })
        .await?;
        Ok(Response::new(RemoveAlertReceiverResponse {}))
    }

    async fn test_alert_receiver(
        &self,
        request: Request<TestAlertReceiverRequest>,
    ) -> Result<Response<TestAlertReceiverResponse>, Status> {
        let origin = self
            .authenticator
            .authorize_on_cluster(&request, "Alerts/TestAlertReceiver", Action::ClusterChange)
            .await?;
        let _permit = self.tests.try_acquire().map_err(|_| {
            Status::resource_exhausted(format!("{RECEIVERS_MAX} test messages are in progress; retry later"))
        })?;
        let receiver = take(&mut self.receivers(&origin).await?, &request.get_ref().name)?;
        let message = Message::test(&self.alerts.own.cluster, receiver.language);
        let error = self.alerts.receivers.send(&receiver, &message).await.err();
        let code = error.is_some().then_some(ErrorCode::OperationFail.as_str());
        let act = Act::new("alert.test", receiver.name);
        self.authenticator.audit(CLUSTER_ENV, &origin, act, code).await;
        Ok(Response::new(TestAlertReceiverResponse { error: error.unwrap_or_default() }))
    }

    async fn list_alerts(&self, request: Request<ListAlertsRequest>) -> Result<Response<ListAlertsResponse>, Status> {
        self.authenticator.authorize_on_cluster(&request, "Alerts/ListAlerts", Action::ClusterView).await?;
        let language = Language::parse(&request.get_ref().language).map_err(Status::invalid_argument)?;
        let mut firing: Vec<_> = self.alerts.ledger.borrow().firing().cloned().collect();
        firing.sort_by_key(|entry| entry.condition.kind);
        let alerts = firing.into_iter().map(|entry| {
            let (summary, description) = language.describe(&entry.condition);
            Alert {
                kind: entry.condition.kind.name(),
                node: entry.condition.node,
                env: entry.condition.env,
                subject: entry.condition.subject,
                summary,
                description,
                began_at_ms: entry.began_ms,
                notified: entry.notified.into_keys().collect(),
            }
        });
        Ok(Response::new(ListAlertsResponse { alerts: alerts.collect(), sender: self.alerts.sender().unwrap_or(0) }))
    }
}

impl Jobs for Service {
    async fn list_jobs(&self, request: Request<ListJobsRequest>) -> Result<Response<ListJobsResponse>, Status> {
        let method = "/yunbase.v1.Jobs/ListJobs";
        let (caller, _) = self.authenticator.authorize(&request, method, Action::ClusterView, Place::Anywhere).await?;
        let mut nodes = self.alerts.peers.jobs().await;
        nodes.push(own_jobs(&self.alerts));
        if !caller.access.allows(Action::ClusterView, Place::Cluster) {
            // An error may name another environment.
            for job in nodes.iter_mut().flat_map(|node| &mut node.jobs) {
                job.last_error = None;
            }
        }
        nodes.sort_by_key(|jobs| jobs.node);
        Ok(Response::new(ListJobsResponse { nodes }))
    }
}
