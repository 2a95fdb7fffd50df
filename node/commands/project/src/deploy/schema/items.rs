//! Plans the validators, the resources and the site of the project file.

use bson::Document;
use serde_json::{Value, json};
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::translated;
use yunbase_cli::management::Management;
use yunbase_cli::output::{print_note, print_warning, shell};
use yunbase_cli::{ejson, say, validators};
use yunbase_client::Client;
use yunbase_client::proto::ValidationLevel;
use yunbase_client::sites::{LocalFile, SiteSettings};
use yunbase_server_proto::PushApp;

use super::{Action, CHANGED, LEFT_ALONE, NEW, Schema, UNCHANGED};
use crate::deploy::guard::Guard;
use crate::deploy::project_file::{DeclaredCollection, Level, ProjectFile};
use crate::deploy::resource::{Kind, Resource};
use crate::functions::printable;
use crate::site::publish::publish as publish_site;
use crate::site::walk::Listing;
use crate::table::word;

const VALIDATOR: &str = "validator";
const SITE: &str = "site";

impl Schema {
    /// Adds the row of an item that `guard` admits, and returns whether it must be set.
    fn compare(&mut self, kind: &str, name: &str, live: Option<&String>, wanted: &str, guard: &mut Guard) -> bool {
        if !guard.admits(kind, name, live, wanted) {
            return false;
        }
        let change = live.map_or(NEW, |live| if live == wanted { UNCHANGED } else { CHANGED });
        self.row(kind, name, change);
        change != UNCHANGED
    }

    pub(super) async fn validator(
        &mut self,
        environment: &Environment,
        name: &str,
        declared: &DeclaredCollection,
        live: Option<&Value>,
        guard: &mut Guard,
    ) -> Result<(), CliError> {
        let is_checked = live.is_some() && !self.is_check;
        let state = |mut validator: Value| {
            validator.sort_all_objects();
            validator.to_string()
        };
        let live = live.and_then(|live| live.get(VALIDATOR)).cloned().map(state);
        let Some(schema) = declared.validator.as_ref().map(|schema| schema.0.clone()) else {
            if live.is_some() {
                self.row(VALIDATOR, name, LEFT_ALONE);
            }
            return Ok(());
        };
        let level = match declared.validation_level {
            Level::Strict => ValidationLevel::Strict,
            Level::Warn => ValidationLevel::Warn,
            Level::Off => ValidationLevel::Off,
        };
        // The cluster does not store a validator that checks nothing.
        if schema.is_empty() || level == ValidationLevel::Off {
            if live.is_none() {
                self.row(VALIDATOR, name, UNCHANGED);
            } else if self.compare(VALIDATOR, name, live.as_ref(), "", guard) {
                let text = say!("remove the validator of {name}", "移除 {name} 的校验规则");
                self.actions.push((Action::SetValidator(name.to_owned(), Document::new(), ValidationLevel::Off), text));
            }
            return Ok(());
        }
        let wanted =
            state(json!({ "level": level.as_str_name().to_lowercase(), "schema": ejson::to_json(schema.clone()) }));
        if self.compare(VALIDATOR, name, live.as_ref(), &wanted, guard) {
            let text = say!("set the validator of {name}", "设置 {name} 的校验规则");
            if is_checked {
                let checked = Box::pin(validators::check(environment, name, &schema, level)).await;
                checked.map_err(|error| refused(&text, &error))?;
            }
            self.actions.push((Action::SetValidator(name.to_owned(), schema, level), text));
        }
        Ok(())
    }

    pub(super) async fn resources(
        &mut self,
        file: &ProjectFile,
        environment: &Environment,
        guard: &mut Guard,
    ) -> Result<(), CliError> {
        let (mut declared, env) = (file.resources(), &environment.env);
        if declared.is_empty() && !self.is_check {
            return Ok(());
        }
        let mut management = Management::of(&environment.cluster).await?;
        for kind in Kind::ALL {
            let own: Vec<Resource> = declared.extract_if(.., |one| one.kind() == kind).collect();
            if own.is_empty() && !self.is_check {
                continue;
            }
            let live = Box::pin(kind.list(&mut management, env)).await?;
            for other in live.iter().filter(|live| own.iter().all(|one| one.name() != live.name())) {
                self.row(kind.name(), other.name(), LEFT_ALONE);
            }
            for wanted in own {
                let name = wanted.name().to_owned();
                let live = live.iter().find(|live| live.name() == name).map(Resource::state);
                if let (Resource::Push(app), None, false) = (&wanted, &live, self.is_check) {
                    self.await_token(app, &wanted.state(), env, guard);
                } else if self.compare(kind.name(), &name, live.as_ref(), &wanted.state(), guard) && !self.is_check {
                    let text = say!("set {} {name}", "设置{} {name}", word(kind.name()));
                    Box::pin(wanted.set(&mut management, env, true)).await.map_err(|error| refused(&text, &error))?;
                    self.actions.push((Action::Set(Box::new(wanted)), text));
                }
            }
        }
        Ok(())
    }

    /// Routes are stored with the token of their Mini Program, which is a secret.
    fn await_token(&mut self, app: &PushApp, state: &str, env: &str, guard: &mut Guard) {
        let (kind, appid) = (Kind::Push.name(), &app.appid);
        self.row(kind, appid, "waiting");
        // A watcher says it only once.
        let is_said = guard.knows(kind, appid);
        guard.admits(kind, appid, None, state);
        if !is_said {
            let routes = app.routes.iter().map(|one| shell::word(format!("{}={}", one.kind, one.function)));
            let routes = Vec::from_iter(routes).join(" --route ");
            let command = format!(
                "yunbase wechat push set {appid} --token-file FILE --aes-key-file FILE --route {routes} --env {env}"
            );
            print_warning(printable(&say!(
                "the push routes of {appid} need its Token and EncodingAESKey; run `{command}`",
                "{appid} 的消息推送路由需要它的 Token 和 EncodingAESKey；请运行 `{command}`"
            )));
        }
    }

    pub(super) async fn site(
        &mut self,
        file: &ProjectFile,
        client: &Client,
        guard: &mut Guard,
    ) -> Result<(), CliError> {
        let name = client.env();
        let (Some(declared), Some(folder)) = (&file.site, file.site_folder()) else {
            if self.is_check && client.sites().describe().await?.live != 0 {
                self.row(SITE, name, LEFT_ALONE);
            }
            return Ok(());
        };
        let text = say!("publish the site from {}", "发布 {} 中的网站", folder.display());
        let listing = match Listing::of(&folder).map_err(|error| refused(&text, &error)) {
            // A build empties the folder for a while, which must not hold up the rest of a save.
            Err(error) if guard.is_on() => {
                print_warning(printable(&error.message));
                return Ok(());
            }
            listing => listing?,
        };
        let checked = Box::pin(publish_site(&client.sites(), &listing.files, &declared.settings(), true)).await;
        let checked = checked.map_err(|error| refused(&text, &error))?.response;
        let site = checked.site.unwrap_or_default();
        let live = site.versions.iter().find(|one| one.number == site.live).map(|one| &one.digest);
        if self.compare(SITE, name, live, &checked.digest, guard) && !self.is_check {
            for (path, reason) in &listing.skipped {
                print_note(format_args!("skipping {path:?}: {reason}"));
            }
            self.actions.push((Action::PublishSite(listing.files, declared.settings()), text));
        }
        Ok(())
    }
}

pub(super) async fn publish(client: &Client, files: &[LocalFile], settings: &SiteSettings) -> Result<(), CliError> {
    let published = Box::pin(publish_site(&client.sites(), files, settings, false)).await?.response;
    for warning in &published.warnings {
        print_warning(warning);
    }
    if let Some(site) = published.site.filter(|site| !site.url.is_empty()) {
        print_note(say!("the site is live at {}", "网站已发布：{}", site.url));
    }
    Ok(())
}

/// The error of a deploy whose step `text` is known to fail.
fn refused(text: &str, error: &CliError) -> CliError {
    let reason = translated(error);
    CliError::new(error.exit, say!("cannot {text}: {reason}", "无法{text}：{reason}"))
}
