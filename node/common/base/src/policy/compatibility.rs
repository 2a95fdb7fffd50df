//! The setting `compatibility`: the oldest release that a project needs, like Cargo's `rust-version`.
//!
//! It selects no behaviour. A cluster that lacks the features of that release refuses it.

use super::names::COMPATIBILITY;

/// What a new project declares.
pub const OF_NEW_PROJECTS: &str = "0.6";
/// The releases that a project can name, each with its feature level.
const RELEASES: [(&str, u32); 3] = [("0.6", 5), ("0.7", 6), ("0.8", 7)];

/// The feature level that a cluster must have for a project that names `release`.
pub fn level_of(release: &str) -> Result<u32, String> {
    let release = release.trim();
    if let Some((_, level)) = RELEASES.into_iter().find(|(name, _)| *name == release) {
        return Ok(level);
    }
    Err(match release {
        "none" | "0.5" => format!(
            "`{COMPATIBILITY}` is `{release}`, whose rules no longer exist; give each payment callback and push handler its `callers`, and write \"{OF_NEW_PROJECTS}\"; see the upgrade steps in CHANGELOG.md"
        ),
        _ => format!(
            "`{COMPATIBILITY}` is `{release:.20}`; expected one of {}; for a later release, upgrade yunbase",
            RELEASES.map(|(name, _)| name).join(", ")
        ),
    })
}
