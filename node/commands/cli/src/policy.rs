//! `yunbase policy`: the sign-in methods, invoke rules and quotas of an environment.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::policy::names::{OUTSIDE_CALLS, TRIGGERS};
use yunbase_base::policy::{INVOKE_PREFIX, callers};
use yunbase_client::proto::policies_client::PoliciesClient;
use yunbase_client::proto::{GetPolicyRequest, Policy, PolicyOverride, UpdatePolicyRequest};

use crate::declarations::{setting, warn_of_widened_lists};
use crate::environment::{Environment, EnvironmentArgs};
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::management::Management;
use crate::output::{ChangeArgs, OutputArgs, Printed, print_note, print_warning};

/// Manage the sign-in methods, invoke rules and quotas of an environment.
#[derive(Debug, Args)]
pub struct PolicyCommand {
    #[command(flatten)]
    environment: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// List all settings, with their values and sources
    Show,
    /// Choose the preset that the settings start from; overrides stay
    Preset {
        /// `open` allows everything; `production` closes the environment to strangers and gives users quotas
        #[arg(value_parser = ["open", "production"])]
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Override settings
    #[command(after_help = "Examples:
  yunbase policy set sign_in.anonymous=true user.bytes_per_day=50MiB
  yunbase policy set invoke.report=\"auth.openid in ['o1', 'o2']\"
  yunbase policy set callers.pay_callback=@wechat")]
    Set {
        /// Settings and their values
        #[arg(required = true, value_name = "NAME=VALUE", value_parser = parse_override)]
        settings: Vec<PolicyOverride>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Return settings to their defaults
    Unset {
        /// Setting names
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

fn parse_override(text: &str) -> Result<PolicyOverride, &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok(PolicyOverride { name: name.to_owned(), value: value.to_owned() })
}

impl PolicyCommand {
    /// Runs the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let environment = self.environment.resolve()?;
        let management = Management::of(&environment.cluster).await?;
        let before = management.policy(&environment.env).await?;
        let mut request = UpdatePolicyRequest { env: environment.env.clone(), ..UpdatePolicyRequest::default() };
        let change = match self.verb {
            Verb::Show => {
                let names: Vec<_> = before.settings.iter().map(|one| one.name.clone()).collect();
                note_unknown_functions(&environment, &names).await;
                self.output.printed(Printed::Rows(rows(&before)))?;
                return Ok(());
            }
            Verb::Preset { name, change } => {
                request.preset = name;
                change
            }
            Verb::Set { settings, change } => {
                request.set = settings;
                change
            }
            Verb::Unset { names, change } => {
                request.unset = names;
                change
            }
        };
        request.dry_run = change.dry_run;
        let after = management.update_policy(request.clone()).await?;
        for name in &request.unset {
            if before.settings.iter().all(|setting| setting.name != *name) {
                print_note(format_args!("`{name}` is not set; see `yunbase policy show`"));
            }
        }
        let names: Vec<_> = request.set.into_iter().map(|one| one.name).collect();
        note_unknown_functions(&environment, &names).await;
        warn_of_widened_lists(&before, &after);
        for name in names.iter().filter(|name| name.starts_with(callers::PREFIX) && !change.dry_run) {
            if setting(&before, name).is_some_and(|list| !list.overridden) {
                print_note(format_args!("`{name}`, which the upgrade had set, is now confirmed"));
            }
        }
        let is = |name, value| setting(&after, name).is_some_and(|one| one.value == value);
        if names.iter().chain(&request.unset).any(|name| name == TRIGGERS)
            && is(TRIGGERS, "true")
            && !is(OUTSIDE_CALLS, "true")
        {
            print_warning(format_args!(
                "`{OUTSIDE_CALLS}` is off, so payments, refunds and other outside calls fail; if this environment serves customers, run `yunbase policy set {OUTSIDE_CALLS}=true --env {}`",
                environment.env
            ));
        }
        let changed = differences(&before, &after);
        let opens = |name: &str, to: Option<&str>| {
            (name.starts_with("sign_") || name.starts_with("invoke_")) && to != Some("false")
        };
        if !change.dry_run && changed.iter().any(|(name, _, to)| opens(name, *to)) {
            management.warn_of_open_functions(&environment.env).await;
        }
        let changed = changed.into_iter();
        let changed = changed.map(|(name, from, to)| json!({ "setting": name, "from": from, "to": to }));
        let changed: Vec<Value> = changed.collect();
        if change.dry_run {
            eprintln!("dry run: nothing was changed");
        }
        self.output.printed(Printed::Rows(changed))
    }
}

/// A rule may precede its function's first deploy, so an unknown name is not an error.
async fn note_unknown_functions(environment: &Environment, settings: &[String]) {
    let names: Vec<(&str, &str)> = settings
        .iter()
        .flat_map(|setting| {
            [INVOKE_PREFIX, callers::PREFIX].map(|prefix| Some((prefix, setting.strip_prefix(prefix)?)))
        })
        .flatten()
        .collect();
    if names.is_empty() {
        return;
    }
    let listed = async { environment.builder().connect_lazily()?.functions().list().await };
    let functions = match listed.await {
        Ok(functions) => functions,
        Err(error) => return print_note(format_args!("cannot check function names: {error}")),
    };
    let services = crate::upstreams::service_names(environment).await;
    for (prefix, name) in names {
        let is_service = prefix == INVOKE_PREFIX && services.contains(name);
        if functions.iter().all(|function| function.name != name) && !is_service {
            print_note(format_args!(
                "`{prefix}{name}` has no effect: function `{name}` does not exist; see `yunbase fn list`"
            ));
        }
    }
}

fn rows(policy: &Policy) -> Vec<Value> {
    let rows = policy.settings.iter().map(|setting| {
        let source = if setting.overridden {
            "override"
        } else if setting.name.starts_with(callers::PREFIX) {
            // Only the conversion of an earlier release's policy makes a list that is no override.
            "upgrade"
        } else {
            &policy.preset
        };
        json!({ "setting": setting.name, "value": setting.value, "source": source })
    });
    rows.collect()
}

/// The settings whose values differ, each with both values. The rule of a single function may exist on one side only.
pub fn differences<'a>(before: &'a Policy, after: &'a Policy) -> Vec<(&'a str, Option<&'a str>, Option<&'a str>)> {
    let value = |policy: &'a Policy, name: &str| {
        let setting = policy.settings.iter().find(|setting| setting.name == name);
        setting.map(|setting| setting.value.as_str())
    };
    let removed = before.settings.iter();
    let removed = removed.filter(|setting| value(after, &setting.name).is_none());
    let names = after.settings.iter().chain(removed);
    let names = names.map(|setting| setting.name.as_str());
    let values = names.map(|name| (name, value(before, name), value(after, name)));
    values.filter(|(_, from, to)| from != to).collect()
}

impl Management {
    /// The policy of `env`.
    pub async fn policy(&self, env: &str) -> Result<Policy, CliError> {
        let env = env.to_owned();
        let request = self.signed("Policies/GetPolicy", GetPolicyRequest { env })?;
        let mut client = PoliciesClient::new(self.channel());
        Ok(client.get_policy(request).await?.into_inner())
    }

    /// Changes a policy, and returns the result.
    pub async fn update_policy(&self, request: UpdatePolicyRequest) -> Result<Policy, CliError> {
        let request = self.signed("Policies/UpdatePolicy", request)?;
        let mut client = PoliciesClient::new(self.channel());
        Ok(client.update_policy(request).await?.into_inner())
    }
}
