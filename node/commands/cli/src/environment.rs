//! Selects the environment that a command acts on, with its cluster and the caller's credentials.

use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use yunbase_client::auth::Credentials;
use yunbase_client::{Client, ClientBuilder};

use crate::failure::CliError;
use crate::management::Management;
use crate::say;
use crate::target::{Target, TargetArgs};

/// The flags that every command on an environment takes.
#[derive(Debug, Clone, Args)]
pub struct EnvironmentArgs {
    #[command(flatten)]
    target: TargetArgs,
    // Must precede `env`, which removes its value from the matches.
    #[command(flatten)]
    source: EnvSource,
    /// Environment name [default: the one in dev.json]
    #[arg(long, short = 'e', global = true, env = "YUNBASE_ENV")]
    env: Option<String>,
}

/// Tells `--env` from `YUNBASE_ENV`. It adds no argument.
#[derive(Debug, Clone)]
struct EnvSource {
    is_flag: bool,
}

impl FromArgMatches for EnvSource {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_flag = matches.value_source("env") == Some(ValueSource::CommandLine);
        Ok(Self { is_flag })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.is_flag |= Self::from_arg_matches(matches)?.is_flag;
        Ok(())
    }
}

impl Args for EnvSource {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// An environment of a cluster, resolved.
#[derive(Debug, Clone)]
pub struct Environment {
    /// The cluster.
    pub cluster: Target,
    /// The environment.
    pub env: String,
}

impl EnvironmentArgs {
    /// Finds cluster and environment.
    pub fn resolve(&self) -> Result<Environment, CliError> {
        self.of(self.target.resolve()?)
    }

    /// The signed-in operator whom a command would run as, if no option names the credentials.
    pub fn implied_operator(&self) -> Option<String> {
        self.target.implied_operator()
    }

    /// Like [`Self::resolve`], where what the command is about may name its environment itself.
    pub fn resolve_for(&self, named: Option<&str>) -> Result<Environment, CliError> {
        let cluster = self.target.resolve()?;
        match named {
            Some(env) => Ok(Environment { cluster, env: env.to_owned() }),
            None => self.of(cluster),
        }
    }

    /// The environment for file ids that name `named`: the selected one if it has that name or alias. Otherwise the ids
    /// override `YUNBASE_ENV`, but never `--env`.
    pub(crate) async fn resolve_for_ids(&self, named: Option<&str>) -> Result<Environment, CliError> {
        let mut target = self.resolve_for(named)?;
        let Some(selected) = self.env.as_ref().filter(|env| **env != target.env) else {
            return Ok(target);
        };
        let management = Management::of(&target.cluster).await?;
        if management.aliases(selected).await?.contains(&target.env) {
            target.env.clone_from(selected);
        } else if self.source.is_flag {
            return Err(CliError::usage(format!(
                "the file id names environment `{}`, which is neither `{selected}` nor one of its aliases; change --env, or write the path as :PATH",
                target.env
            )));
        }
        Ok(target)
    }

    /// The folder of the development cluster, if the target is one that exists.
    pub fn dev_folder(&self) -> Option<PathBuf> {
        self.target.folder().filter(|folder| folder.join("dev.json").is_file())
    }

    fn of(&self, cluster: Target) -> Result<Environment, CliError> {
        let env = self.env.clone().or_else(|| cluster.env.clone());
        let env = env.ok_or_else(|| {
            CliError::usage(say!(
                "a URL target requires --env (or YUNBASE_ENV)",
                "目标是 URL 时，必须指定 --env（或 YUNBASE_ENV）"
            ))
        })?;
        Ok(Environment { cluster, env })
    }
}

impl Environment {
    /// A client builder with everything that is known.
    pub fn builder(&self) -> ClientBuilder {
        let mut builder = Client::builder()
            .endpoints(self.cluster.endpoints.iter().cloned())
            .env(&self.env)
            .retry_if(crate::retries::allow)
            .deadline(self.cluster.deadline);
        if let Some(pem) = crate::connect::ca_certificates() {
            builder = builder.ca_certificate_pem(pem);
        }
        match self.cluster.credentials.clone() {
            Some(Credentials::SecretKey { secret_id, secret_key }) => builder.credentials(secret_id, secret_key),
            Some(Credentials::ApiKey(key)) => builder.api_key(key),
            None => builder,
        }
    }

    /// The key, where one is known.
    pub fn credentials(&self) -> Option<Credentials> {
        self.cluster.credentials.clone()
    }

    /// How long to wait for each answer.
    pub fn deadline(&self) -> std::time::Duration {
        self.cluster.deadline
    }

    /// URLs of the cluster's nodes.
    pub fn endpoints(&self) -> &[String] {
        &self.cluster.endpoints
    }

    /// The `public_url` of the cluster, if it has one.
    pub async fn public_url(&self) -> Result<Option<String>, CliError> {
        let request = yunbase_client::proto::ListPayMerchantsRequest { env: self.env.clone() };
        let mut connection = crate::connection::Connection::of(&self.cluster).await?;
        let notify_url = connection.list_pay_merchants(request).await?.notify_url;
        Ok(notify_url.rsplit_once("/wechat/pay/").map(|(url, _)| url.to_owned()))
    }

    /// A connected client.
    pub async fn connect(&self) -> Result<Client, CliError> {
        Ok(self.builder().connect().await?)
    }

    /// The key in the form in which apps present it.
    pub fn api_key(&self) -> Option<String> {
        match self.credentials()? {
            Credentials::SecretKey { secret_id, secret_key } => Some(format!("{secret_id}.{secret_key}")),
            Credentials::ApiKey(key) => Some(key),
        }
    }

    /// For messages: what a command acts on.
    pub fn describe(&self) -> String {
        say!("environment {} at {}", "环境 {}（{}）", self.env, self.cluster.endpoints.join(", "))
    }
}

#[cfg(any(test, feature = "testing"))]
impl Environment {
    /// Targets a fake cluster.
    pub fn of_fake(fake: &yunbase_client::testing::fake::Fake) -> Self {
        use yunbase_client::testing::fake::{SECRET_ID, SECRET_KEY};
        let cluster = Target {
            endpoints: fake.urls(),
            env: None,
            pids: Vec::new(),
            credentials: Some(Credentials::SecretKey { secret_id: SECRET_ID.into(), secret_key: SECRET_KEY.into() }),
            deadline: std::time::Duration::from_secs(10),
        };
        Self { cluster, env: "demo".into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    #[test]
    fn a_flag_wins_over_dev_json_and_without_either_nothing_is_guessed() {
        let args = |env: Option<&str>| EnvironmentArgs {
            target: TargetArgs { target: Some("http://a:1".into()), secret_id: None, operator: None, timeout: 5 },
            source: EnvSource { is_flag: true },
            env: env.map(Into::into),
        };
        let cluster = |env: Option<&str>| {
            let target = args(None).target.resolve_with(None).unwrap();
            Target { env: env.map(Into::into), ..target }
        };
        let resolved = |flag, dev_json| args(flag).of(cluster(dev_json));
        assert_eq!(resolved(None, Some("demo")).unwrap().env, "demo");
        assert_eq!(resolved(Some("other"), Some("demo")).unwrap().env, "other");
        assert_eq!(resolved(Some("other"), None).unwrap().env, "other");
        assert_eq!(resolved(None, None).unwrap_err().exit, Exit::Usage);
    }
}
