//! The methods of `cloud.openapi` that a function may call: `permissions.openapi` in the `config.json` of its package.
//!
//! Reading them from the package makes them part of the version, however that was deployed.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use moka::sync::Cache;
use yunbase_base::functions::keys::OPENAPI_BYTES_MAX;
use yunbase_base::lenient_json;

/// Packages whose permissions are remembered.
const PACKAGES_MAX: u64 = 10_000;
/// Largest `config.json` that is read.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads and remembers the permissions of unpacked packages.
#[derive(Clone)]
pub(crate) struct Permissions {
    packages: PathBuf,
    by_digest: Cache<String, Arc<[String]>>,
}

impl Permissions {
    /// For packages that are unpacked into `packages`, each in a folder named by its digest.
    pub(crate) fn new(packages: PathBuf) -> Self {
        Self { packages, by_digest: Cache::new(PACKAGES_MAX) }
    }

    /// The methods that the package lists. It must be unpacked.
    pub(crate) async fn of(&self, digest: &str) -> Arc<[String]> {
        if let Some(methods) = self.by_digest.get(digest) {
            return methods;
        }
        let file = self.packages.join(digest).join("config.json");
        let text = match tokio::task::spawn_blocking(move || read(&file)).await {
            Ok(Ok(text)) => text,
            Ok(Err(error)) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            // Not remembered: the next call may be able to read it.
            _ => return Arc::default(),
        };
        let methods: Arc<[String]> = listed(&text).into();
        self.by_digest.insert(digest.to_owned(), methods.clone());
        methods
    }
}

/// The text of a file of settings.
pub(crate) fn read(file: &Path) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    let mut file = std::fs::File::open(file)?.take(FILE_BYTES_MAX);
    file.read_to_end(&mut bytes)?;
    Ok(yunbase_base::text::decode_lossy(&bytes))
}

/// The listed methods, as many as fit into a key. Calling any other fails with an error that names it.
fn listed(config: &str) -> Vec<String> {
    let config = lenient_json::parse(config).unwrap_or_default();
    let methods = config["permissions"]["openapi"].as_array();
    let mut bytes = 0;
    let listed = methods.into_iter().flatten().take_while(|method| {
        bytes += method.to_string().len() + 1;
        bytes <= OPENAPI_BYTES_MAX
    });
    let names = listed.filter_map(|method| method.as_str());
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_are_read_as_the_developer_tools_write_them() {
        let config = "{\"permissions\": {\"openapi\": [\n// codes\n\"wxacode.get\",]}}";
        assert_eq!(listed(config), ["wxacode.get"]);
        for none in ["", "[", "[]", r#"{"permissions": 1}"#] {
            assert_eq!(listed(none), [""; 0], "{none}");
        }
        let many = serde_json::json!({ "permissions": { "openapi": vec!["a.b"; 1000] } });
        assert_eq!(listed(&many.to_string()).len(), OPENAPI_BYTES_MAX / 6);
    }
}
