//! Prepares the process and the folders for a node, and finds what is unsafe in its configuration.

use std::path::Path;

use yunbase_base::identity::{DataDir, make_private};
use yunbase_cluster::node_report::Issue;
use yunbase_workers::sandbox::Isolation;

use crate::config::Config;

/// The most files that one RocksDB, or one chunk disk, keeps open.
const FILES_PER_STORE: usize = 256;
/// The pipes and sockets of one function worker.
const FILES_PER_WORKER: usize = 8;
/// Peer connections, snapshots and temporary files.
const OTHER_FILES: usize = 256;

/// A new node refuses a value.
#[derive(Debug, thiserror::Error)]
#[error("configuration key `{0}`: {1}")]
pub(crate) struct Misconfigured(&'static str, String);

/// The result of the checks.
pub(super) struct Checked {
    /// The client connections that leave storage its files.
    pub(super) connections_max: usize,
    /// The same for connections to HTTP functions, services and AI providers.
    pub(super) streams_max: usize,
    /// What `yunbase doctor` reports about this node.
    pub(super) issues: Vec<Issue>,
}

/// Raises the limit on open files, makes the folders private, and checks `config`.
pub(super) fn run(config: &Config, data: &DataDir) -> anyhow::Result<Checked> {
    let identity = data.identity()?;
    let mut issues = Vec::new();
    for (key, reason) in config.mistakes() {
        if identity.is_none() {
            return Err(Misconfigured(key, reason).into());
        }
        let (problem, fix) = (format!("{key}: {reason}"), "correct the key and restart the node");
        issues.push(Issue::new("config_mistake", problem, fix).about(key));
    }
    for key in &config.security.secrets_in_flags {
        let problem = format!("{key} was given as a flag, which other users of the machine can see");
        let fix = format!("use {key}_file, the configuration file or a variable");
        issues.push(Issue::new("secret_in_flag", problem, fix).about(*key));
    }
    issues.extend(close_folder(data.path()));
    let groups = identity.map_or(config.groups + 1, |identity| identity.groups);
    let stores = data.stored_groups()?.len().max(groups as usize) + 1 + config.chunk_dirs.len().max(1);
    let reserve = stores * FILES_PER_STORE + config.functions_workers_max * FILES_PER_WORKER + OTHER_FILES;
    let open_files = yunbase_os::raise_open_files()?;
    let connections_max = connections_within(open_files, reserve);
    if connections_max < config.connections_max {
        let problem = format!("the limit of {open_files} open files allows only {connections_max} client connections");
        let needed = reserve + config.connections_max;
        let fix = format!("raise the hard limit to at least {needed}, with LimitNOFILE under systemd");
        issues.push(Issue::new("open_files_low", problem, fix));
    }
    for Issue { problem, fix, .. } in &issues {
        tracing::warn!("{problem}; {fix}");
    }
    // These are normal on a developer's machine, so they are not logged.
    issues.extend(exposure(config));
    // Streams get the files that clients leave, and under a low limit still a few.
    let clients = connections_max.min(config.connections_max);
    let streams_max = (connections_max - clients).clamp(clients / 8, clients / 2);
    Ok(Checked {
        connections_max: connections_max.saturating_sub(streams_max).max(clients),
        streams_max: streams_max.max(1),
        issues,
    })
}

/// Makes `folder` private. That fails if another user owns it, as with some mounted volumes.
pub(super) fn close_folder(folder: &Path) -> Option<Issue> {
    let (error, folder) = (make_private(folder).err()?, folder.display());
    let problem = format!("other users can read {folder}, and changing that failed: {error}");
    let fix = "make the user that runs yunbase its owner, and restart the node";
    Some(Issue::new("data_dir_open", problem, fix).about(folder.to_string()))
}

/// Under a low limit, clients still get a quarter: only a very large database opens all the files that it may.
fn connections_within(open_files: usize, reserve: usize) -> usize {
    open_files.saturating_sub(reserve).max(open_files / 4)
}

/// What would be unsafe on the internet.
fn exposure(config: &Config) -> Vec<Issue> {
    let security = &config.security;
    let url = config.public_url.as_deref();
    let has_certificate = security.certificate.is_some();
    let checks = [
        (
            !has_certificate && !url.is_some_and(|url| url.starts_with("https://")),
            "no_https",
            "clients connect without HTTPS, which Mini Programs require",
            "set acme_domains, or tls_cert_file and tls_key_file; behind a TLS proxy, set public_url to its https:// URL",
        ),
        (
            has_certificate && url.is_none(),
            "no_public_url",
            "functions hand out URLs with this node's internal address",
            "set public_url",
        ),
        (
            // Other systems have no stronger level, and report that they have no sandbox.
            cfg!(target_os = "linux") && config.functions_isolation < Isolation::Namespaces,
            "weak_isolation",
            "functions may run with access to this machine's network",
            "set functions_isolation to `namespaces` or `full`",
        ),
        (
            config.development_sign_in,
            "development_cluster",
            "anybody can sign in as any development user",
            "use `yunbase serve` instead of `yunbase dev` in production",
        ),
    ];
    let failed = checks.into_iter().filter(|(fails, ..)| *fails);
    failed.map(|(_, check, problem, fix)| Issue::new(check, problem, fix)).collect()
}
