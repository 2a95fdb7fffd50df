//! `yunbase service` and `yunbase ai`: the servers outside the cluster that apps reach through it.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::policy::{UNLIMITED, names};
use yunbase_client::proto::GetPolicyRequest;
use yunbase_client::proto::policies_client::PoliciesClient;
use yunbase_server_proto::{
    AiModel, AiProvider, AiUsage, GetAiUsageRequest, ListAiProvidersRequest, ListServicesRequest, OutsideService,
    RemoveUpstreamRequest, SetAiProviderRequest, SetServiceRequest,
};

use crate::connection::Connection;
use crate::environment::{Environment, EnvironmentArgs};
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::moment::shown;
use crate::output::{ChangeArgs, OutputArgs, Printed, print_note, would};
use crate::users::secret;

const IDLE_TIMEOUT_S_DEFAULT: u32 = 60;

#[derive(Debug, Args)]
struct Shared {
    #[command(flatten)]
    environment: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Shared {
    async fn run(self, work: impl AsyncFnOnce(&mut Connection, String) -> Result<Printed, CliError>) -> Exit {
        let outcome = async {
            let target = self.environment.resolve()?;
            let mut connection = Connection::of(&target.cluster).await?;
            self.output.printed(work(&mut connection, target.env).await?)
        };
        conclude(outcome.await)
    }
}

#[derive(Debug, Args)]
struct RemoveArgs {
    /// Its name
    name: String,
    #[command(flatten)]
    change: ChangeArgs,
}

impl RemoveArgs {
    fn request(&self, env: String) -> RemoveUpstreamRequest {
        RemoveUpstreamRequest { env, name: self.name.clone(), dry_run: self.change.dry_run }
    }

    fn done(&self, kind: &str) -> Printed {
        match self.change.dry_run {
            true => would(format!("remove the {kind} {}", self.name)),
            false => Printed::Value(json!({ "removed": self.name })),
        }
    }
}

/// Manage the services that apps reach with `callContainer`.
#[derive(Debug, Args)]
pub struct ServiceCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: ServiceVerb,
}

#[derive(Debug, Subcommand)]
enum ServiceVerb {
    /// Add a service, or change the given settings; needs the owner role or a key of the whole cluster
    Set {
        /// The name that apps give in `X-WX-SERVICE`
        name: String,
        /// Where the nodes reach it, such as `http://10.0.0.5:8080`
        #[arg(long)]
        url: String,
        /// Seconds that a request may pass no byte [default: the present value, or 60]
        #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=900))]
        idle_timeout: Option<u32>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List the services
    List,
    /// Remove a service
    Remove(RemoveArgs),
}

impl ServiceCommand {
    pub(crate) async fn run(self) -> Exit {
        let Self { shared, verb } = self;
        shared.run(async |connection, env| verb.run(connection, env).await).await
    }
}

impl ServiceVerb {
    async fn run(self, connection: &mut Connection, env: String) -> Result<Printed, CliError> {
        match self {
            Self::Set { name, url, idle_timeout, change } => {
                let stored = connection.list_services(ListServicesRequest { env: env.clone() }).await?.services;
                let present = stored.iter().find(|service| service.name == name).map(|service| service.timeout_s);
                let timeout_s = idle_timeout.or(present).unwrap_or(IDLE_TIMEOUT_S_DEFAULT);
                let service = Some(OutsideService { name, url, timeout_s, updated_at_ms: 0 });
                let request = SetServiceRequest { env, service, dry_run: change.dry_run };
                let service = connection.set_service(request).await?;
                Ok(match change.dry_run {
                    true => would(format!("set the service {}", service.name)),
                    false => Printed::Value(service_to_json(&service)),
                })
            }
            Self::List => {
                let services = connection.list_services(ListServicesRequest { env }).await?.services;
                Ok(Printed::Rows(services.iter().map(service_to_json).collect()))
            }
            Self::Remove(args) => {
                connection.remove_service(args.request(env)).await?;
                Ok(args.done("service"))
            }
        }
    }
}

/// The names of the services, or none if they cannot be listed.
pub(crate) async fn service_names(target: &Environment) -> BTreeSet<String> {
    let request = ListServicesRequest { env: target.env.clone() };
    let listed = async { Connection::of(&target.cluster).await?.list_services(request).await };
    let services = listed.await.unwrap_or_default().services;
    services.into_iter().map(|service| service.name).collect()
}

fn service_to_json(service: &OutsideService) -> Value {
    json!({
        "name": service.name, "url": service.url, "idle_timeout": service.timeout_s, "updated": shown(service.updated_at_ms),
    })
}

/// Manage the AI providers that apps call.
#[derive(Debug, Args)]
pub struct AiCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: AiVerb,
}

#[derive(Debug, Subcommand)]
enum AiVerb {
    /// Add a provider, or change the given settings; needs the owner role or a key of the whole cluster
    Set(SetArgs),
    /// List the providers, without their keys
    List,
    /// Remove a provider and its key
    Remove(RemoveArgs),
    /// Show the tokens used by day and model
    Usage {
        /// Days to show, including today
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=90))]
        days: u32,
        /// Show the 20 heaviest users of today instead
        #[arg(long, conflicts_with = "days")]
        users: bool,
    },
}

#[derive(Debug, Args)]
struct SetArgs {
    /// The name that apps give to `createModel`, such as `deepseek` or `cloudbase`
    provider: String,
    /// The OpenAI-compatible URL before /chat/completions; required for a new provider
    #[arg(long, value_name = "URL")]
    base_url: Option<String>,
    /// File whose first line is the API key; `-` is standard input
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// A model that apps may use, and the provider's name for it; `*=MODEL` serves all other names. Can be repeated, and replaces the earlier list [default: all models]
    #[arg(long, value_name = "NAME[=MODEL]", value_parser = parse_model)]
    model: Vec<AiModel>,
    /// Let apps use all models again
    #[arg(long, conflicts_with = "model")]
    all_models: bool,
    /// Which end users may call it [default: auth.loginType != 'ANONYMOUS']
    #[arg(long)]
    rule: Option<String>,
    /// Most tokens of one answer [default: 0, the provider's limit]
    #[arg(long, value_name = "N")]
    max_tokens: Option<u32>,
    /// The member in which the provider takes that limit [default: auto]
    #[arg(long, value_name = "MEMBER", value_parser = ["auto", "max_tokens", "max_completion_tokens"])]
    max_tokens_member: Option<String>,
    /// Members to set in every request, such as `{"thinking":{"type":"disabled"}}`; `{}` removes them
    #[arg(long, value_name = "JSON")]
    extra_body: Option<String>,
    /// Seconds that the provider may be silent [default: 120]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=900))]
    idle_timeout: Option<u32>,
    #[command(flatten)]
    change: ChangeArgs,
}

fn parse_model(text: &str) -> Result<AiModel, &'static str> {
    if text.contains(',') || text.ends_with('=') {
        return Err("expected NAME or NAME=MODEL; repeat --model for each model");
    }
    let (name, upstream) = text.split_once('=').unwrap_or((text, ""));
    Ok(AiModel { name: name.to_owned(), upstream: upstream.to_owned() })
}

impl AiCommand {
    pub(crate) async fn run(self) -> Exit {
        let Self { shared, verb } = self;
        shared.run(async |connection, env| verb.run(connection, env).await).await
    }
}

impl AiVerb {
    async fn run(self, connection: &mut Connection, env: String) -> Result<Printed, CliError> {
        match self {
            Self::Set(args) => args.run(connection, env).await,
            Self::List => {
                let providers = connection.list_ai_providers(ListAiProvidersRequest { env }).await?.providers;
                Ok(Printed::Rows(providers.iter().map(provider_to_json).collect()))
            }
            Self::Remove(args) => {
                connection.remove_ai_provider(args.request(env)).await?;
                Ok(args.done("AI provider"))
            }
            Self::Usage { days, users } => {
                let usage = connection.get_ai_usage(GetAiUsageRequest { env, days }).await?;
                let (rows, subject) = if users { (usage.users, "user") } else { (usage.models, "model") };
                let row = |row: &AiUsage| {
                    json!({
                        "day": row.day, subject: row.subject, "requests": row.requests,
                        "prompt_tokens": row.prompt_tokens, "completion_tokens": row.completion_tokens,
                    })
                };
                Ok(Printed::Rows(rows.iter().map(row).collect()))
            }
        }
    }
}

impl SetArgs {
    async fn run(self, connection: &mut Connection, env: String) -> Result<Printed, CliError> {
        let list = ListAiProvidersRequest { env: env.clone() };
        let mut stored = connection.list_ai_providers(list).await?.providers.into_iter();
        let stored = stored.find(|provider| provider.name == self.provider);
        if stored.is_none() && self.base_url.is_none() {
            let name = &self.provider;
            return Err(CliError::usage(format!("there is no AI provider `{name}` yet; give its --base-url")));
        }
        let stored = stored.unwrap_or_default();
        let keeps_models = self.model.is_empty() && !self.all_models;
        let provider = AiProvider {
            name: self.provider,
            base_url: self.base_url.unwrap_or(stored.base_url),
            models: if keeps_models { stored.models } else { self.model },
            rule: self.rule.unwrap_or(stored.rule),
            max_tokens: self.max_tokens.unwrap_or(stored.max_tokens),
            max_tokens_member: self.max_tokens_member,
            extra_body: self.extra_body,
            timeout_s: self.idle_timeout.unwrap_or(stored.timeout_s),
            ..AiProvider::default()
        };
        let request = SetAiProviderRequest {
            env: env.clone(),
            provider: Some(provider),
            key: self.key_file.as_deref().map(secret::read).transpose()?.unwrap_or_default(),
            dry_run: self.change.dry_run,
        };
        let provider = connection.set_ai_provider(request).await?;
        if provider.models.is_empty() {
            print_note("apps may use every model of this provider; choose some with --model");
        }
        let request = connection.signed("Policies/GetPolicy", GetPolicyRequest { env })?;
        let policy = PoliciesClient::new(connection.channel()).get_policy(request).await;
        let mut settings = policy.iter().flat_map(|policy| &policy.get_ref().settings);
        if settings.any(|one| one.name == names::ENV_TOKENS && one.value == UNLIMITED) {
            print_note(format_args!(
                "nothing limits the environment's daily tokens; set a limit with `yunbase policy set {}=N`",
                names::ENV_TOKENS
            ));
        }
        Ok(match self.change.dry_run {
            true => would(format!("set the AI provider {}", provider.name)),
            false => Printed::Value(provider_to_json(&provider)),
        })
    }
}

fn provider_to_json(provider: &AiProvider) -> Value {
    let models = provider.models.iter().map(|AiModel { name, upstream }| match name == upstream {
        true => name.clone(),
        false => format!("{name}={upstream}"),
    });
    json!({
        "name": provider.name, "base_url": provider.base_url, "has_key": provider.has_key, "models": models.collect::<Vec<_>>(),
        "rule": provider.rule, "max_tokens": provider.max_tokens, "idle_timeout": provider.timeout_s,
        "max_tokens_member": provider.max_tokens_member, "extra_body": provider.extra_body,
        "updated": shown(provider.updated_at_ms),
    })
}
