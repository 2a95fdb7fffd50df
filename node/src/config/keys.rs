//! The table of configuration keys: the only definition of their names, their defaults and the reasons for those defaults.

/// One configuration key.
#[derive(Debug)]
pub(crate) struct Key {
    /// Its name in the TOML file; the flag and the variable follow from it.
    pub name: &'static str,
    /// The default, in the form that the file would carry.
    pub default: &'static str,
    /// What it does, in one line.
    pub help: &'static str,
    /// Never printed or logged.
    pub secret: bool,
}

impl Key {
    /// The environment variable of this key.
    pub(crate) fn variable(&self) -> String {
        format!("YUNBASE_{}", self.name.to_uppercase())
    }

    /// The command line flag of this key, without dashes in front.
    pub(crate) fn flag(&self) -> String {
        self.name.replace('_', "-")
    }
}

const fn key(name: &'static str, default: &'static str, help: &'static str) -> Key {
    Key { name, default, help, secret: false }
}

const fn secret(name: &'static str, help: &'static str) -> Key {
    Key { name, default: "", help, secret: true }
}

/// Every key of a node.
pub(crate) const KEYS: &[Key] = &[
    key("data_dir", "/var/lib/yunbase", "directory for all durable state; only one process can use it at a time"),
    key("http_address", "127.0.0.1:7600", "listen address for HTTP and public gRPC"),
    key("peer_address", "127.0.0.1:7601", "listen address for other nodes (mutual TLS)"),
    key("s3_address", "127.0.0.1:7602", "listen address for S3 clients; empty = S3 disabled"),
    key("http_advertise", "", "address advertised to clients; empty = http_address"),
    key(
        "public_url",
        "",
        "URL at which apps reach the cluster, such as https://api.example.com; empty = the one that each request names",
    ),
    key("tls_cert_file", "", "PEM certificate chain for HTTPS on the HTTP and S3 ports; reloaded when it changes"),
    key("tls_key_file", "", "PEM private key of tls_cert_file"),
    key(
        "acme_domains",
        "",
        "domains for which the cluster obtains and renews a certificate by ACME; setting it accepts the authority's terms",
    ),
    key("acme_directory", "https://acme-v02.api.letsencrypt.org/directory", "directory URL of the ACME authority"),
    key("acme_email", "", "contact address of the ACME account"),
    key("acme_ca_file", "", "PEM certificates to trust for acme_directory; empty = those of the system"),
    key("acme_eab_key_id", "", "key id for an ACME authority that requires external account binding"),
    secret("acme_eab_hmac_key", "MAC key of acme_eab_key_id, in base64url"),
    key("acme_eab_hmac_key_file", "", "file that contains acme_eab_hmac_key"),
    key(
        "restrict_wechat_urls",
        "false",
        "only owners and keys of the whole cluster may choose a base URL for WeChat or WeChat Pay",
    ),
    key(
        "metrics_address",
        "",
        "listen address for /metrics; empty = http_address with a metrics_token, otherwise 127.0.0.1:7603",
    ),
    secret("metrics_token", "bearer token that /metrics requires"),
    key("metrics_token_file", "", "file that contains metrics_token"),
    key(
        "master_key_file",
        "",
        "file with 32 or more random bytes that encrypt the cluster's secrets; the same on all nodes",
    ),
    key("peer_advertise", "", "address advertised to other nodes; empty = peer_address"),
    key("bootstrap", "false", "bootstrap a new cluster if the data directory is empty"),
    key("join", "", "peer addresses of existing members, used to join if the data directory is empty"),
    secret("join_token", "join token, printed by `yunbase cluster token` on a member"),
    key("join_token_file", "", "file that contains join_token"),
    key("groups", "8", "number of data groups in a new cluster, 1 to 64; `cluster groups` changes it later"),
    key("replicas", "3", "replicas per data group: 1, 3 or 5; limited by the number of nodes"),
    key("zone", "", "failure domain of this node; replicas are spread across zones"),
    key("bootstrap_env", "", "environment to create if it does not exist"),
    key("bootstrap_preset", "production", "policy preset of bootstrap_env when it is created: `open` or `production`"),
    key("bootstrap_secret_id", "", "secret id of a key to create, unless it exists or was revoked"),
    secret("bootstrap_secret_key", "secret of the key given by bootstrap_secret_id"),
    key("bootstrap_secret_key_file", "", "file that contains bootstrap_secret_key"),
    key("bootstrap_operator", "", "operator to create with the owner role if no operator exists"),
    secret("bootstrap_operator_password", "password of bootstrap_operator"),
    key("bootstrap_operator_password_file", "", "file that contains bootstrap_operator_password"),
    // A year: long enough to look into what happened before the last audit.
    key("audit_retention_days", "365", "retention of audit log entries in days, 1 to 36500"),
    key(
        "alert_delay_s",
        "30",
        "seconds that a condition must hold before its alert begins, and be gone before it ends",
    ),
    key(
        "replica_check_interval_s",
        "86400",
        "seconds between two comparisons of the replicas of a group; 0 turns them off",
    ),
    key("log_level", "info,openraft=error", "log filter, for example `info,yunbase_consensus=debug,openraft=warn`"),
    key("log_format", "text", "log format: `text` or `json`"),
    key(
        "total_memory_mib",
        "auto",
        "memory for the node and its function workers together; `auto` = three quarters of the machine or control group",
    ),
    key(
        "memory_mib",
        "",
        "memory of the node without its workers, which sizes each cache that is not set; `auto` = half of the machine or control group; empty = none",
    ),
    key(
        "block_cache_mib",
        "auto",
        "size of the database caches of blocks and documents, shared by all groups; `auto` = a share of `memory_mib`, or else of `total_memory_mib`",
    ),
    key("write_buffer_mib", "64", "size limit of the database write buffers, shared by all groups"),
    // Above what the log may take within the second between two looks, and twice what is in memory and must be flushed.
    key(
        "disk_reserve_mib",
        "256",
        "writes are rejected while the data directory's disk has less free space than this; 0 = no minimum",
    ),
    key("chunk_dirs", "", "directories for file chunks, one per disk; empty = `chunks` in the data directory"),
    key("chunk_cache_mib", "64", "size of the file content cache"),
    // Deletions and compaction need some room to make room again.
    key("chunk_reserve_mib", "1024", "a chunk disk accepts no new chunks while it has less free space than this"),
    // Longer than any upload takes: what an upload has stored is named by nothing until it ends.
    key("chunk_grace_s", "86400", "how long unreferenced chunks are kept; must exceed the duration of any upload"),
    key(
        "chunk_pin_lease_s",
        "3600",
        "how long the chunks of an inactive upload are kept; garbage collection is also paused this long after startup",
    ),
    key("chunk_collect_interval_s", "3600", "interval between scans for unreferenced chunks"),
    key(
        "chunk_audit_interval_s",
        "600",
        "interval between scans for missing chunk replicas after an incident; 144 times as long without one",
    ),
    key("file_retention_s", "604800", "how long deleted files can be restored; 0 = restore disabled"),
    key(
        "functions_runtime",
        "",
        "directory where `yunbase fn setup` installed Node.js and the packages shared by functions; empty = `functions-runtime` in the data directory, or the one that was installed with yunbase if that has none",
    ),
    key(
        "functions_node",
        "",
        "Node.js binary for functions, version 26 or later; empty = the one in `functions_runtime`, otherwise the one on the PATH",
    ),
    key(
        "functions_python",
        "",
        "absolute path of the Python interpreter for HTTP functions, such as /usr/bin/python3 or that of a virtual environment; empty = none",
    ),
    // Less than namespaces leaves the network of the machine open to functions. Other systems have no sandbox, and run only `yunbase dev`.
    key(
        "functions_isolation",
        if cfg!(target_os = "linux") { "namespaces" } else { "none" },
        "minimum isolation level for functions: `none`, `process`, `namespaces` or `full`; if this node cannot provide it, other nodes run them",
    ),
    key("functions_workers_max", "64", "maximum number of function worker processes on this node"),
    key(
        "functions_allowed_networks",
        "",
        "private networks that functions may connect to, such as 10.1.2.0/24; all other private networks are blocked",
    ),
    key(
        "concurrent_requests_max",
        "4096",
        "maximum number of concurrent requests; further requests fail with EXCEED_CONCURRENT_REQUEST_LIMIT",
    ),
    key(
        "connections_max",
        "8192",
        "maximum number of open client connections; further connections wait in the kernel's listen queue",
    ),
    // High, because a mobile carrier puts many phones behind one address.
    key(
        "connections_per_address_max",
        "2048",
        "maximum number of open connections from one address other than trusted_proxies; 0 = no limit",
    ),
    // Believing anybody's X-Forwarded-For would let a stranger choose the address that failed sign-ins are counted for.
    key("trusted_proxies", "127.0.0.1,::1", "addresses or networks of proxies whose X-Forwarded-For header is trusted"),
    key("body_mib_max", "16", "maximum request body size"),
    key(
        "cors_origins",
        "*",
        "origins allowed to make browser requests (CORS), such as https://app.example.com; `*` = all",
    ),
    // Below the 15 s at which the official clients give up, so that they get an answer.
    key("request_timeout_ms", "12000", "maximum time a request waits for a leader or a quorum"),
    key("user_documents_examined_max", "1000000", "documents that one query of an end user may examine"),
    key("drain_timeout_ms", "5000", "time allowed at shutdown for load balancers to notice, and for the last requests"),
    // A leader's death must be over within 3 s. A follower doubts its leader after election_max of silence, its
    // lease, and stands for election a random election_min to election_max later: at most 1.8 s, then a vote.
    key("raft_heartbeat_ms", "400", "leader heartbeat interval, and the maximum round-trip time between nodes"),
    key(
        "raft_election_min_ms",
        "550",
        "minimum election timeout, measured from the end of the leader's lease; `lease` reads require the same value on all nodes",
    ),
    key("raft_election_max_ms", "900", "maximum election timeout, and the duration of the leader's lease"),
    key(
        "raft_fast_failover",
        "true",
        "replace a leader as soon as its node has not responded for raft_election_min_ms",
    ),
];
