//! The gRPC service `Policies`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::admission::Declarations;
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::lifecycle::{FEATURE_LEVEL, FIRST_LEVEL, LevelRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::names::COMPATIBILITY;
use yunbase_base::policy::{
    INVOKE_PREFIX, Kind, POLICIES, Policy, PolicyRecord, Preset, SETTINGS, callers, compatibility, kind_of,
};
use yunbase_base::roles::Action;
use yunbase_base::system_store::{Changes, Scope};
use yunbase_protocol::proto::policies_server::{Policies, PoliciesServer};
use yunbase_protocol::proto::{self, GetPolicyRequest, PolicySetting, UpdatePolicyRequest};

use crate::invoke;

/// Largest request: all overrides of an environment at their largest.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// Attempts at a change while others change the same policy.
const ATTEMPTS_MAX: usize = 4;

/// The service.
pub struct PolicyService {
    store: ClusterStore,
    authenticator: Authenticator,
    declarations: Arc<dyn Declarations>,
}

impl PolicyService {
    /// A service over the cluster's documents.
    pub fn new(store: ClusterStore, authenticator: Authenticator, declarations: Arc<dyn Declarations>) -> Self {
        Self { store, authenticator, declarations }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> PoliciesServer<Self> {
        PoliciesServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Refuses a project that needs a later release than the cluster has been finalized to.
    async fn check_compatibility(&self, request: &UpdatePolicyRequest) -> Result<(), Failure> {
        for one in request.set.iter().filter(|one| one.name == COMPATIBILITY) {
            let (name, value) = (one.name.as_str(), one.value.as_str());
            let needed = compatibility::level_of(value).map_err(invalid)?;
            let kept = self.store.kept_one::<LevelRecord>(FEATURE_LEVEL, FEATURE_LEVEL).await?;
            let level = kept.map_or(FIRST_LEVEL, |kept| kept.record.level);
            if level < needed {
                return Err(invalid(format!(
                    "`{name}` {value} needs feature level {needed}, but the cluster is at {level}; finalize the upgrade first"
                )));
            }
        }
        Ok(())
    }

    /// Returns the new policy, and whether it was stored.
    async fn update(&self, scope: &Scope, request: &UpdatePolicyRequest) -> Result<(Policy, bool), Failure> {
        self.check_compatibility(request).await?;
        let env = &request.env;
        for _ in 0..ATTEMPTS_MAX {
            let kept = self.store.kept_one::<PolicyRecord>(POLICIES, env).await?;
            let mut changes = Changes::default();
            match &kept {
                Some(kept) => changes.expect_id(POLICIES, env, kept),
                None => changes.expect_none(POLICIES, env),
            }
            let before: Policy = kept.map(|kept| kept.record).unwrap_or_default().into();
            if !before.is_converted() {
                self.declarations.converted_policy(env).await?;
                continue;
            }
            let after = changed(before.clone(), request).map_err(invalid)?;
            self.declarations.check_change(scope, &before, &after).await?;
            if request.dry_run || after == before {
                return Ok((after, false));
            }
            changes.put(POLICIES, env, &after.record(env))?;
            if self.store.commit(changes).await? {
                return Ok((after, true));
            }
        }
        let message = "the policy is being modified concurrently; retry";
        Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe))
    }
}

fn invalid(message: String) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

fn changed(mut policy: Policy, request: &UpdatePolicyRequest) -> Result<Policy, String> {
    if !request.preset.is_empty() {
        policy.preset = Preset::parse(&request.preset)?;
    }
    for name in &request.unset {
        policy.unset(name)?;
    }
    for proto::PolicyOverride { name, value } in &request.set {
        policy.set(name, value)?;
        if kind_of(name)? == Kind::Rule {
            invoke::check_new(value).map_err(|reason| format!("rule `{name}`: {reason}"))?;
        }
    }
    Ok(policy)
}

/// The request in words, for the audit log.
fn summary(request: &UpdatePolicyRequest) -> String {
    let preset = Some(&request.preset).filter(|preset| !preset.is_empty());
    let preset = preset.map(|preset| format!("preset {preset}"));
    let set = request.set.iter();
    let set = set.map(|one| format!("{}={}", one.name, one.value));
    let unset = request.unset.iter().map(|name| format!("unset {name}"));
    let parts: Vec<String> = preset.into_iter().chain(set).chain(unset).collect();
    parts.join(", ")
}

fn described(policy: &Policy) -> proto::Policy {
    let describe = |name: &str, kind, preset_value: &str| PolicySetting {
        name: name.to_owned(),
        kind: match kind {
            Kind::Switch => "switch",
            Kind::Rule => "rule",
            Kind::Bytes => "bytes",
            Kind::Count => "count",
            Kind::Url => "url",
            Kind::Release => "release",
            Kind::Callers => "callers",
        }
        .to_owned(),
        value: policy.value(name).to_owned(),
        preset_value: preset_value.to_owned(),
        overridden: policy.overrides().contains_key(name),
    };
    let fixed = SETTINGS.iter();
    let fixed = fixed.map(|one| describe(one.name, one.kind, policy.default_value(one.name)));
    let functions = policy.overrides().keys();
    let functions = functions.filter(|name| name.starts_with(INVOKE_PREFIX));
    let functions = functions.map(|name| describe(name, Kind::Rule, ""));
    // A list that the conversion has made is not the owner's choice, so a deploy that declares the same list is a change.
    let lists = policy.lists().map(|(function, _)| PolicySetting {
        overridden: !policy.unconfirmed().contains(function),
        ..describe(&callers::setting(function), Kind::Callers, "")
    });
    proto::Policy { preset: policy.preset.as_str().to_owned(), settings: fixed.chain(lists).chain(functions).collect() }
}

impl Policies for PolicyService {
    async fn get_policy(&self, request: Request<GetPolicyRequest>) -> Result<Response<proto::Policy>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Policies/GetPolicy", Action::SchemaView, env).await?;
        let kept = self.store.kept_one::<PolicyRecord>(POLICIES, env).await;
        let kept = kept.map_err(|failure| call.status(failure))?;
        let mut policy = Arc::new(Policy::from(kept.map(|kept| kept.record).unwrap_or_default()));
        if !policy.is_converted() {
            // Just after a restore, the lists would be missing. The owner must see her policy even if the conversion fails.
            policy = self.declarations.converted_policy(env).await.unwrap_or(policy);
        }
        Ok(Response::new(described(&policy)))
    }

    async fn update_policy(&self, request: Request<UpdatePolicyRequest>) -> Result<Response<proto::Policy>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Policies/UpdatePolicy", Action::RulesChange, env).await?;
        let updated = self.update(&call.scope, request.get_ref()).await;
        let is_audited = match &updated {
            Ok((_, is_stored)) => *is_stored,
            Err(_) => !request.get_ref().dry_run,
        };
        let act = is_audited.then(|| Act::new("policy.update", env).with(summary(request.get_ref())));
        let (policy, _) = call.finish(act, updated).await?;
        Ok(Response::new(described(&policy)))
    }
}
