//! Deploys the files of a site, without reading them if they are known to be the live version.

use yunbase_cli::failure::CliError;
use yunbase_cli::file_index::FileIndex;
use yunbase_client::sites::{DeploySiteResponse, Deployed, LocalFile, SiteInfo, SiteSettings, Sites};

/// Like [`Sites::deploy`].
pub(crate) async fn publish(
    sites: &Sites,
    files: &[LocalFile],
    settings: &SiteSettings,
    dry_run: bool,
) -> Result<Deployed, CliError> {
    let mut index = FileIndex::open(&("site", files.iter().find(|file| file.path == "index.html").or(files.first())));
    let state = index.state_of_files(files.iter().map(|file| file.source.as_path()));
    // The caching of a file also depends on the versions that are kept.
    let claim = |site: &SiteInfo| format!("{files:?} {settings:?} {site:?}");
    if let Some(state) = state
        && let Ok(site) = sites.describe().await
        && index.has(state, &claim(&site))
        && let Some(live) = site.versions.iter().find(|version| version.number == site.live)
    {
        let digest = live.digest.clone();
        let response = DeploySiteResponse { site: Some(site), unchanged: true, digest, ..Default::default() };
        return Ok(Deployed { response, sent_bytes: 0 });
    }
    let deployed = Box::pin(sites.deploy(files.to_vec(), settings.clone(), dry_run)).await?;
    let response = &deployed.response;
    // Only the cluster can repeat a warning.
    if let (Some(state), Some(site)) = (state, &response.site)
        && (response.unchanged || !dry_run)
        && response.warnings.is_empty()
    {
        index.add(state, &claim(site));
        index.save();
    }
    Ok(deployed)
}
