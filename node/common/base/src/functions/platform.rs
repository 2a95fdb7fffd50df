//! The platform on which a node runs functions. A deploy installs npm packages for it.

use std::fmt;

/// The header of the response to `Functions/List` that holds the node's [`Platform`].
pub const PLATFORM_HEADER: &str = "yunbase-platform";
/// The operating system of this machine, as npm names it.
pub const LOCAL_SYSTEM: &str = if cfg!(windows) {
    "win32"
} else if cfg!(target_os = "macos") {
    "darwin"
} else {
    "linux"
};
/// Assumed for a node that has no Node.js yet or does not report it: the oldest that `fn setup` installs on any platform.
const NODE_VERSION_DEFAULT: &str = "26.10.0";

/// An operating system, a processor and a version of Node.js, as npm names them. Displayed as `linux-x64-26.10.0`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Platform {
    /// Such as `linux`.
    pub system: String,
    /// Such as `x64`.
    pub processor: String,
    /// Such as `26.10.0`.
    pub node_version: String,
}

impl Platform {
    /// A `node_version` that is absent or invalid is replaced by the default.
    pub fn new(system: &str, processor: &str, node_version: Option<&str>) -> Self {
        let node_version = node_version.filter(|version| is_version(version));
        Self {
            system: system.to_owned(),
            processor: processor.to_owned(),
            node_version: node_version.unwrap_or(NODE_VERSION_DEFAULT).to_owned(),
        }
    }

    /// Parses the displayed form. The result is safe in a file name and in a command line.
    pub fn parse(text: &str) -> Option<Self> {
        let [system, processor, version] = text.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        let is_valid = is_name(system) && is_name(processor) && is_version(version);
        is_valid.then(|| Self::new(system, processor, Some(version)))
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}-{}", self.system, self.processor, self.node_version)
    }
}

/// Whether `name` can be that of a system or a processor.
fn is_name(name: &str) -> bool {
    (1..=32).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

fn is_version(version: &str) -> bool {
    let is_number = |part: &str| is_name(part) && part.parse::<u16>().is_ok();
    version.split('.').count() == 3 && version.split('.').all(is_number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_displayed_form_is_parsed() {
        let platform = Platform::new("win32", "x64", Some("22.1.0"));
        assert_eq!(Platform::parse(&platform.to_string()), Some(platform));
        for text in ["", "linux-x64", "linux-../x-1.2.3", "linux-x64-1.2", "a-b-1.2.'"] {
            assert_eq!(Platform::parse(text), None, "{text}");
        }
        let unknown = Platform::new("linux", "x64", Some("nightly"));
        assert_eq!(unknown.node_version, NODE_VERSION_DEFAULT);
    }
}
