//! Which server a soak speaks of. Its table is quoted as proof, so it must not add up the runs of different builds.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, ensure};

/// In the folder of a soak: the digest of its server, as `b3sum --no-names` prints it.
const DIGEST_FILE: &str = "yunbase.b3";

/// Gives `folder` to the build in `binary`, and returns its digest. Fails when the folder belongs to another.
pub(super) fn claim(folder: &Path, binary: &Path) -> anyhow::Result<String> {
    let digest = File::open(binary)
        .and_then(|file| Ok(blake3::Hasher::new().update_reader(file)?.finalize()))
        .with_context(|| format!("cannot read {}", binary.display()))?
        .to_string();
    let file = folder.join(DIGEST_FILE);
    match fs::read_to_string(&file) {
        Ok(kept) => ensure!(
            kept.trim() == digest,
            "{} contains runs of a different build than {}; specify a new directory with --out",
            folder.display(),
            binary.display()
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            fs::write(&file, format!("{digest}\n"))?;
        }
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", file.display())),
    }
    Ok(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_soak_goes_on_only_with_the_build_that_it_began_with() {
        let folder = tempfile::tempdir().unwrap();
        let binary = folder.path().join("yunbase");
        fs::write(&binary, "one").unwrap();
        let digest = claim(folder.path(), &binary).unwrap();
        assert_eq!(claim(folder.path(), &binary).unwrap(), digest);
        fs::write(&binary, "two").unwrap();
        let refusal = claim(folder.path(), &binary).unwrap_err().to_string();
        assert!(refusal.contains("a different build"), "{refusal}");
    }
}
