//! Makes a Python interpreter visible to workers. They see `/usr` anyway; any other installation is mounted read-only.

use std::path::{Path, PathBuf};

use super::Launcher;

impl Launcher {
    /// Lets HTTP functions use the interpreter at the absolute path `python`.
    #[must_use]
    pub fn with_python(mut self, python: &Path) -> Self {
        // A virtual environment links to the installation that it was made from.
        let programs = [Some(python.to_owned()), python.canonicalize().ok()];
        self.python_folders = programs.iter().flatten().filter_map(|program| prefix_of(program)).collect();
        self.python_folders.dedup();
        self.python = Some(python.to_owned());
        self
    }

    pub(crate) fn python(&self) -> Option<&Path> {
        self.python.as_deref()
    }
}

/// The installation of the interpreter `PREFIX/bin/python`. A folder that merely has a `bin`, such as a home directory, is none.
fn prefix_of(program: &Path) -> Option<PathBuf> {
    let prefix = program.parent()?.parent()?;
    let libraries = std::fs::read_dir(prefix.join("lib")).ok()?;
    let is_installation = libraries.flatten().any(|entry| entry.file_name().to_string_lossy().starts_with("python3"));
    let is_visible = prefix == Path::new("/") || prefix.starts_with("/usr");
    (is_installation && !is_visible).then(|| prefix.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_installation_outside_the_system_is_mounted() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("bin/python");
        std::fs::create_dir(folder.path().join("lib")).unwrap();
        assert_eq!(prefix_of(&program), None);
        std::fs::create_dir(folder.path().join("lib/python3.12")).unwrap();
        assert_eq!(prefix_of(&program).as_deref(), Some(folder.path()));
        for system in ["/usr/bin/python3", "/bin/python3"] {
            assert_eq!(prefix_of(Path::new(system)), None);
        }
    }
}
