//! Fuzz targets for the parsers of untrusted input. Each must not panic, and checks a property of what its parser accepts.
//!
//! Nothing in the server depends on this crate. The unit tests run each target on its seeds and on their prefixes.

mod documents;
mod multipart;
mod packages;
mod rules;
mod script;

/// One parser.
pub struct Target {
    /// Its name for `deploy/fuzz`.
    pub name: &'static str,
    /// Checks one input, and returns whether the parser accepted it.
    pub run: fn(&[u8]) -> bool,
    /// Valid inputs from which the search starts.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

const fn target(name: &'static str, run: fn(&[u8]) -> bool, seeds: fn() -> Vec<Vec<u8>>) -> Target {
    Target { name, run, seeds }
}

/// All targets.
pub const TARGETS: &[Target] = &[
    target("multipart", multipart::run, multipart::seeds),
    target("tar", packages::tar, packages::tar_seeds),
    target("zip", packages::zip, packages::zip_seeds),
    target("ejson", documents::ejson, documents::seeds),
    target("rules", rules::run, rules::seeds),
    target("script", script::run, script::seeds),
    target("regex", documents::regex, documents::regex_seeds),
    target("keys", documents::keys, documents::seeds),
];

fn from_texts(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seed_is_accepted_and_no_prefix_breaks_a_property() {
        for Target { name, run, seeds } in TARGETS {
            for seed in seeds() {
                assert!(run(&seed), "{name}: {}", String::from_utf8_lossy(&seed));
                for length in (0..seed.len()).step_by(1 + seed.len() / 200) {
                    run(&seed[..length]);
                }
            }
        }
    }
}
