//! What a new server takes from the one that invites it: settings, key files and the variables for commands.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

use super::SHELL_VARIABLES;
use super::host::{Host, Settings};
use super::plan::{BACKUP_PASSWORD, Plan, SECRET_KEY};
use super::steps::{export, target};
use crate::command::recovery::{cannot, misconfigured};
use crate::config::{Layers, Saved};

/// The keys that describe one machine.
const LOCAL: [&str; 14] = [
    "data_dir",
    "peer_address",
    "peer_advertise",
    "http_advertise",
    "zone",
    "total_memory_mib",
    "memory_mib",
    "block_cache_mib",
    "write_buffer_mib",
    "chunk_dirs",
    "chunk_cache_mib",
    "functions_runtime",
    "functions_node",
    "functions_workers_max",
];
/// The keys that a new server cannot set otherwise.
const EQUAL: [&str; 7] = [
    "public_url",
    "acme_domains",
    "acme_directory",
    "acme_email",
    "acme_eab_key_id",
    "restrict_wechat_urls",
    "raft_election_min_ms",
];
const MASTER_KEY_FILE: &str = "master_key_file";
/// The keys that name files, with the names that these get beside the configuration.
const FILES: [(&str, &str); 6] = [
    (MASTER_KEY_FILE, "master.key"),
    ("tls_cert_file", "fullchain.pem"),
    ("tls_key_file", "privkey.pem"),
    ("acme_ca_file", "acme-ca.pem"),
    ("acme_eab_hmac_key_file", "acme-eab.key"),
    ("metrics_token_file", "metrics.token"),
];
/// The files that commands read, and the node does not.
const OPERATOR_FILES: [&str; 2] = [SECRET_KEY, BACKUP_PASSWORD];

/// The secret part of an invitation.
#[derive(Serialize, Deserialize)]
pub(super) struct Keys {
    /// By configuration key, or by the name of an operator's file.
    files: BTreeMap<String, Vec<u8>>,
    /// The folder of the configuration, which the variables refer to.
    folder: String,
}

/// Reads what this server passes on. The settings contain no secret.
pub(super) fn collect(host: &Host) -> Result<(Settings, Keys), CliError> {
    let saved = Layers::of(&host.written.clone().unwrap_or_default()).and_then(|layers| layers.saved());
    let Saved { mut settings, mut files } = saved.map_err(misconfigured)?;
    settings.retain(|name, _| !LOCAL.contains(&name.as_str()));
    for (key, name) in FILES {
        let inline = settings.remove(key.trim_end_matches("_file")).filter(|secret| !secret.is_empty());
        files.extend(inline.map(|secret| (key.to_owned(), secret.into_bytes())));
        match files.contains_key(key) {
            true => settings.insert(key.to_owned(), name.to_owned()),
            false => settings.remove(key),
        };
    }
    for name in OPERATOR_FILES.into_iter().chain([SHELL_VARIABLES]) {
        let path = host.beside_config(name);
        if path.exists() {
            files.insert(name.to_owned(), fs::read(&path).map_err(cannot("read", &path))?);
        }
    }
    let folder = host.beside_config("").display().to_string();
    Ok((settings, Keys { files, folder }))
}

/// The keys that a new server adds to its `own`. Its peers reach it at `peer`, unless it has chosen an address.
pub(super) fn adapt(
    mut cluster: Settings,
    own: &Settings,
    config_path: &Path,
    peer: SocketAddr,
) -> Result<Settings, CliError> {
    let layers = Layers::of(&cluster).map_err(misconfigured)?;
    for name in EQUAL {
        let theirs = layers.optional(name).unwrap_or_default();
        if let Some(ours) = own.get(name).filter(|ours| **ours != theirs) {
            let message = say!(
                "{name} is `{ours}` here but `{theirs}` in the cluster, and must be equal; remove it from this server's flags and configuration",
                "本机的 {name} 是 `{ours}`，而集群中是 `{theirs}`，两者必须一致；请从本机的命令行和配置文件中去掉它",
            );
            return Err(CliError::new(Exit::Conflict, message));
        }
    }
    let chosen =
        ["peer_advertise", "peer_address"].into_iter().find_map(|name| own.get(name)?.parse::<SocketAddr>().ok());
    let ip = chosen.unwrap_or(peer).ip();
    let local_ip = own.get("peer_address").and_then(|address| address.parse::<SocketAddr>().ok()).unwrap_or(peer).ip();
    for name in ["http_address", "s3_address", "metrics_address"] {
        if let Some(value) = cluster.get_mut(name)
            && let Some((host, port)) = value.rsplit_once(':')
            && let (false, Ok(port)) = (is_on_every_machine(host), port.parse())
        {
            *value = SocketAddr::new(local_ip, port).to_string();
        }
    }
    let http = own.get("http_address").or(cluster.get("http_address"));
    if let Some(Ok(http)) = http.map(|address| address.parse::<SocketAddr>())
        && http.ip().is_unspecified()
    {
        cluster.insert("http_advertise".to_owned(), SocketAddr::new(ip, http.port()).to_string());
    }
    cluster.insert("peer_address".to_owned(), peer.to_string());
    for (key, name) in FILES {
        if cluster.remove(key).is_some() && !own.contains_key(key.trim_end_matches("_file")) {
            cluster.insert(key.to_owned(), config_path.with_file_name(name).display().to_string());
        }
    }
    cluster.retain(|name, _| !own.contains_key(name));
    Ok(cluster)
}

fn is_on_every_machine(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => ip.is_unspecified() || ip == Ipv4Addr::LOCALHOST || ip == Ipv6Addr::LOCALHOST,
        Err(_) => host == "localhost",
    }
}

impl Keys {
    /// Creates the files that are missing. Fails first if a key exists with other content.
    pub(super) fn write(&self, plan: &Plan) -> Result<(), CliError> {
        let host = &plan.host;
        let named = FILES.into_iter().filter_map(|(key, _)| {
            let path = plan.settings.get(key).filter(|path| !path.is_empty())?;
            Some((key, PathBuf::from(path)))
        });
        let mut missing = Vec::new();
        for (name, path) in named.chain(OPERATOR_FILES.map(|name| (name, host.beside_config(name)))) {
            let Some(content) = self.files.get(name) else {
                continue;
            };
            let is_shared = !OPERATOR_FILES.contains(&name);
            if !path.exists() {
                missing.push((path, content.clone(), is_shared));
            } else if (name == MASTER_KEY_FILE || !is_shared)
                && fs::read(&path).map_err(cannot("read", &path))?.trim_ascii() != content.trim_ascii()
            {
                let path = path.display();
                let message = say!(
                    "{path} differs from the cluster's, and `setup` replaces no key; move the file away",
                    "{path} 与集群中的不同，而 `setup` 不会替换任何密钥；请移走此文件",
                );
                return Err(CliError::new(Exit::Conflict, message));
            }
        }
        let path = host.beside_config(SHELL_VARIABLES);
        if let Some(text) = self.files.get(SHELL_VARIABLES).filter(|_| !path.exists()) {
            let folder = host.beside_config("").display().to_string();
            let text = String::from_utf8_lossy(text).replace(&self.folder, &folder);
            let others = text.split_inclusive('\n').filter(|line| !line.starts_with("export YUNBASE_TARGET="));
            let mut variables = export("YUNBASE_TARGET", &target(plan));
            variables.extend(others);
            missing.push((path, variables.into_bytes(), false));
        }
        for (path, content, is_shared) in missing {
            host.owner.create_file(&path, &content, is_shared).map_err(cannot("write", &path))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::settings::tests::settings;
    use super::*;
    use crate::config::{KEYS, is_for_first_start};

    #[test]
    fn every_secret_and_file_travels_with_the_keys() {
        for key in KEYS.iter().filter(|key| !is_for_first_start(key.name)) {
            let is_listed = FILES.iter().any(|(file, _)| [*file, file.trim_end_matches("_file")].contains(&key.name));
            assert_eq!(key.secret || key.name.ends_with("_file"), is_listed, "{}", key.name);
        }
    }

    #[test]
    fn a_new_server_gets_the_settings_with_its_own_addresses_and_paths() {
        let cluster = "public_url=https://a.cn http_address=0.0.0.0:443 s3_address=10.0.0.1:7602 metrics_address=127.0.0.1:7603 master_key_file=master.key log_format=json";
        let added = |own| {
            let peer = "10.0.0.2:7601".parse().unwrap();
            adapt(settings(cluster), &settings(own), Path::new("/etc/y/y.toml"), peer).map_err(|error| error.exit)
        };
        let expected = "public_url=https://a.cn http_address=0.0.0.0:443 http_advertise=10.0.0.2:443 peer_address=10.0.0.2:7601 s3_address=10.0.0.2:7602 metrics_address=127.0.0.1:7603 master_key_file=/etc/y/master.key";
        assert_eq!(added("log_format=text"), Ok(settings(expected)));
        assert_eq!(added(expected), Ok(settings("log_format=json")));
        for own in ["public_url=https://b.cn", "acme_domains=a.cn"] {
            assert_eq!(added(own), Err(Exit::Conflict));
        }
    }
}
