//! Finds the function runtime of a node without `functions_runtime`, and that of a development cluster.
//!
//! A runtime in the data directory comes first, so that an operator can replace the one that the packages carry.

use std::path::{Path, PathBuf};

const IN_DATA_DIR: &str = "functions-runtime";
/// Relative to the directory that contains `bin/yunbase`: `/usr`, or an unpacked archive.
const IN_INSTALLATION: &str = "lib/yunbase/functions-runtime";

/// The directory that a node with this data directory uses. It may not exist yet.
pub fn runtime_directory(data_dir: &Path) -> PathBuf {
    choose(data_dir, std::env::current_exe().ok().as_deref())
}

/// Whether a runtime has been installed in `directory`.
pub fn has_runtime(directory: &Path) -> bool {
    directory.join("node_modules").is_dir()
}

fn choose(data_dir: &Path, program: Option<&Path>) -> PathBuf {
    let own = data_dir.join(IN_DATA_DIR);
    let packaged = program.and_then(|program| program.ancestors().nth(2)).map(|prefix| prefix.join(IN_INSTALLATION));
    match packaged {
        Some(packaged) if !has_runtime(&own) && has_runtime(&packaged) => packaged,
        _ => own,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_packaged_runtime_is_used_unless_the_data_directory_has_one() {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("data");
        let program = root.path().join("usr/bin/yunbase");
        let own = data.join("functions-runtime");
        let packaged = root.path().join("usr/lib/yunbase/functions-runtime");
        assert_eq!(choose(&data, Some(&program)), own);

        std::fs::create_dir_all(packaged.join("node_modules")).unwrap();
        assert_eq!(choose(&data, Some(&program)), packaged);
        assert_eq!(choose(&data, None), own);

        // A failed `fn setup` leaves an empty directory.
        std::fs::create_dir_all(&own).unwrap();
        assert_eq!(choose(&data, Some(&program)), packaged);

        std::fs::create_dir(own.join("node_modules")).unwrap();
        assert_eq!(choose(&data, Some(&program)), own);
    }
}
