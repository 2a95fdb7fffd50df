//! `yunbase site deploy`: publishes a directory as the live version of the site.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use yunbase_client::sites::{Deployed, SiteCacheRule, SiteSettings};

use super::publish::publish;
use super::url_of;
use super::walk::Listing;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{ChangeArgs, Printed, print_warning};

#[derive(Debug, Args)]
pub(super) struct DeployArgs {
    /// Directory with the built site; names that begin with a dot are left out, except .well-known
    dir: PathBuf,
    /// Page to serve with status 200 for unknown paths, for single-page apps, such as index.html
    #[arg(long, value_name = "FILE")]
    fallback: Option<String>,
    /// Page to serve with status 404 [default: 404.html, if it exists]
    #[arg(long, value_name = "FILE")]
    not_found: Option<String>,
    /// Cache-Control for the files that match a .gitignore pattern, such as '*.png=max-age=3600'; repeatable, and the first match applies [default: immutable for names with a content hash, otherwise no-cache]
    #[arg(long, value_name = "PATTERN=VALUE", value_parser = cache_rule)]
    cache_control: Vec<SiteCacheRule>,
    #[command(flatten)]
    change: ChangeArgs,
}

impl DeployArgs {
    pub(super) async fn run(self, target: &Environment) -> Result<Printed, CliError> {
        let listing = Listing::of(&self.dir)?;
        for (path, reason) in &listing.skipped {
            eprintln!("skipping {path:?}: {reason}");
        }
        let (files, dry_run) = (listing.files.len(), self.change.dry_run);
        let settings = SiteSettings {
            fallback: self.fallback.unwrap_or_default(),
            not_found: self.not_found.unwrap_or_default(),
            cache_rules: self.cache_control,
        };
        let sites = target.connect().await?.sites();
        let Deployed { response, sent_bytes } = Box::pin(publish(&sites, &listing.files, &settings, dry_run)).await?;
        for warning in &response.warnings {
            print_warning(warning);
        }
        let site = response.site.unwrap_or_default();
        let mut result = json!({
            "url": url_of(&site),
            "version": site.live,
            "unchanged": response.unchanged,
            "files": files,
            "bytes": listing.bytes,
            "added": response.added,
            "changed": response.changed,
            "removed": response.removed,
            "uploaded_bytes": sent_bytes,
        });
        if dry_run {
            let next = site.versions.first().map_or(1, |newest| newest.number + 1);
            let (version, would) = match response.unchanged {
                true => (site.live, "change nothing".to_owned()),
                false => (next, format!("publish version {next}")),
            };
            result["version"] = version.into();
            result["dry_run"] = true.into();
            result["would"] = would.into();
        }
        Ok(Printed::Value(result))
    }
}

fn cache_rule(text: &str) -> Result<SiteCacheRule, String> {
    match text.split_once('=') {
        Some((pattern, value)) if !pattern.is_empty() => {
            Ok(SiteCacheRule { pattern: pattern.to_owned(), cache_control: value.to_owned() })
        }
        _ => Err("expected PATTERN=VALUE, such as '*.png=max-age=3600'".to_owned()),
    }
}
