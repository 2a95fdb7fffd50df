//! Filters a function's `.npmrc` down to registry locations and credentials. Other settings can name programs that npm
//! runs or folders that it writes to.

/// Names of settings that may stand alone.
const PLAIN: [&str; 6] = ["registry", "proxy", "https-proxy", "http-proxy", "noproxy", "always-auth"];
/// Those that belong to a registry, and stand behind its address.
const OF_REGISTRY: [&str; 6] = ["_authToken", "_auth", "_password", "username", "email", "always-auth"];

/// An `.npmrc`, sorted.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Sorted {
    /// Text of one that does no harm.
    pub(super) kept: String,
    /// Names of all other settings.
    pub(super) dropped: Vec<String>,
}

/// Takes out of an `.npmrc` what may make npm do something else than fetch packages.
pub(super) fn harmless(text: &str) -> Sorted {
    let mut sorted = Sorted::default();
    // For npm a lone carriage return ends a line too.
    for line in text.split(['\r', '\n']).map(str::trim) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let name = line.split('=').next().unwrap_or_default().trim();
        // By a variable (`${NAME}`) a stranger's file could send a secret of this machine to a registry of his.
        if is_harmless(name) && !line.contains("${") {
            sorted.kept.push_str(line);
            sorted.kept.push('\n');
        } else {
            sorted.dropped.push(name.to_owned());
        }
    }
    sorted
}

fn is_harmless(name: &str) -> bool {
    let of_scope = name.starts_with('@') && name.ends_with(":registry");
    let of_registry =
        name.starts_with("//") && name.rsplit_once(':').is_some_and(|(_, name)| OF_REGISTRY.contains(&name));
    PLAIN.contains(&name) || of_scope || of_registry
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_registries_proxies_and_who_asks_stay() {
        let kept = "registry=https://r.example/\n@a:registry = https://a.example/\n//a.example/:_authToken=t\nhttps-proxy=http://p:1\n";
        let text = format!(
            "# ours\n{kept}noproxy=a\rscript-shell=/tmp/x\r\nignore-scripts=false\ngit=./git\n[x]\n\"git\"=x\n//a.example/:tokenHelper=./x\n//b.example/:_authToken=${{TOKEN}}\nprefix=/\ncache=/"
        );
        let sorted = harmless(&text);
        assert_eq!(sorted.kept, format!("{kept}noproxy=a\n"));
        let dropped = [
            "script-shell",
            "ignore-scripts",
            "git",
            "[x]",
            "\"git\"",
            "//a.example/:tokenHelper",
            "//b.example/:_authToken",
            "prefix",
            "cache",
        ];
        assert_eq!(sorted.dropped, dropped);
    }
}
